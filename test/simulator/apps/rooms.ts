// What a seed with waits for room adds to its app (P12): attempts that enqueue jobs into each other's queues, limits on
// those queues, and masters that are short of memory.
//
// The queues keep their limits after the faults, so a deadlock fails the seed as work that never ends.

import { masterWithRoom } from "../../../src/core/cluster.fixture.ts";
import type { RoomAwaited } from "../../../src/core/flows/entries.ts";
import { bytesOfState, type MasterMemory } from "../../../src/core/footprint.ts";
import { JsonText } from "../../../src/master/api/http/handler.ts";
import { handleEnqueue } from "../../../src/master/api/named/enqueue.ts";
import type { UnstoredResult } from "../../../src/protocol/messages.ts";
import { SimApi } from "../api.ts";
import { queueNames } from "../plans.ts";
import { hashText } from "../random.ts";
import type { SimApps } from "../world.ts";
import { isRepeated, SimCaller } from "./caller.ts";
import { callOf } from "./context.ts";
import type { FlowOptions } from "./flow.ts";
import { drawFollowUps, type PlannedJob } from "./plans.ts";

/** The refusals that do not depend on room. An id may belong to a job that was cancelled. */
const expected = new Set(["unknown_task", "not_yet", "conflict"]);

export class SimRooms {
  readonly counts = { fullQueues: 0, fullMemories: 0, roomSleeps: 0, followUps: 0 };
  readonly #apps: SimApps;
  readonly #api: SimApi;
  /** By attempt, those that wait for room now, and all that ever have. */
  readonly #waiting = new Map<string, FlowOptions>();
  readonly #refused = new Set<string>();
  #memory: readonly MasterMemory[] = [];
  #shortUntil = 0;

  constructor(apps: SimApps) {
    this.#apps = apps;
    this.#api = new SimApi(apps.world, "operator");
  }

  get memory(): readonly MasterMemory[] {
    return this.#apps.world.timeline.now < this.#shortUntil ? this.#memory : [];
  }

  /** A shortage begins just before an enqueue, which would rarely meet it otherwise. It ends, because more than jobs fill the memory. */
  #fillMemory(): void {
    const { world, random } = this.#apps;
    const bytes = bytesOfState(world.checker.shadow) / (1 + random.float());
    this.#memory = [masterWithRoom(bytes)];
    this.#shortUntil = world.timeline.now + 3_000 * random.float();
  }

  changeLimits(): void {
    const { random } = this.#apps;
    const settings = { queuedMax: random.pick([1, 1, 2, 4]) };
    const rest = { namespace: "default", by: "operator", paused: null, pausedReason: "" };
    const request = { kind: "setQueue", name: random.pick(queueNames), settings, ...rest } as const;
    this.#api.call(() => request, ignore, ignore);
  }

  /** What the worker with this process lists in its load. */
  waitsIn(process: FlowOptions["process"]): UnstoredResult[] {
    return [...this.#waiting.values()]
      .filter((one) => one.process === process && one.isRunning())
      .map(({ given: { job, task, attempt } }) => {
        return { job: job.number, task, attempt, why: "full", isRunning: true, awaitsRoom: true };
      });
  }

  /** Resolves when the attempt has enqueued all its jobs. It never does once the attempt is over. */
  async feed(options: FlowOptions, pause: (ms: number) => Promise<void>): Promise<void> {
    const { world, random } = this.#apps;
    const { given, input, node } = options;
    const name = `${given.job.number}#${given.attempt}`;
    const caller = new SimCaller(this.#apps, node, pause);
    // The checker does not know that what a hook's job or its child enqueues fires no hook (C7).
    for (const job of input.flow && !input.isChild ? drawFollowUps(input.flow) : []) {
      if (random.chance(0.15)) this.#fillMemory();
      for (;;) {
        const code = await this.#enqueue(caller, given, job);
        if (code === undefined || expected.has(code)) break;
        world.check(isRepeated({ code }), `P12: the enqueue of ${name} fails with ${code}`);
        if (code === "queue_full" || code === "overloaded") {
          this.counts[code === "queue_full" ? "fullQueues" : "fullMemories"]++;
          this.#refused.add(name);
          this.#waiting.set(name, options);
          options.loadChanged();
        }
        await pause(100 + random.float() * 2_000);
      }
    }
    if (this.#waiting.delete(name)) options.loadChanged();
  }

  /** Returns the code of the refusal, if any. */
  #enqueue(caller: SimCaller, given: FlowOptions["given"], { task, flow }: PlannedJob) {
    const id = `after-${hashText(flow)}`;
    const job = { task, id, input: { n: 0, run: 0, flow }, keepFirst: true };
    const bytes = Buffer.from(JSON.stringify({ jobs: [job] }));
    const usual = callOf("POST");
    // The route reads no more of a task token than its attempt.
    const pass = { job: given.job.number, task: given.task, attempt: given.attempt } as never;
    const call = {
      ...usual,
      bearer: { ...usual.bearer, taskToken: pass },
      params: undefined,
      body: undefined,
      bytes,
    };
    return caller.call(async ({ context }) => {
      const body = await handleEnqueue(context, call);
      // It never sends its response by itself.
      const { items } = (body instanceof JsonText ? JSON.parse(String(body.text)) : body) as {
        items: { created?: boolean; problem?: { code: string } }[];
      };
      if (items[0]?.created) this.counts.followUps++;
      return items[0]?.problem?.code;
    });
  }

  awaited({ job, attempt, on }: RoomAwaited): void {
    const what = `P12: attempt ${attempt} of job ${job} sleeps, and was never refused`;
    this.#apps.world.check(this.#refused.has(`${job}#${attempt}`), what);
    if (on) this.counts.roomSleeps++;
  }
}

function ignore(): void {}
