// Simulated clients. They submit closed and open jobs with idempotency keys and dependencies, and retry when
// no answer comes. They remember every acknowledgment for the final checks.

import { crc32 } from "node:zlib";
import type { PartInput, SubmitRequest } from "../../src/core/jobs/create.ts";
import type { RequestKey } from "../../src/core/entry.ts";
import { SimApi, type Taker } from "./api.ts";
import { keyText } from "./checker.ts";
import { drawPlan, partBytes, type JobPlan } from "./plans.ts";
import { SimReader } from "./readers.ts";
import type { SimInput } from "./executor.ts";
import { drawSmallPlan, gapMs } from "./stream.ts";
import type { World } from "./world.ts";

/** A job that was acknowledged. */
export interface AckedJob {
  readonly number: number;
  readonly id: string;
  readonly plan: JobPlan;
  /** Parts that were acknowledged. */
  parts: number;
  /** The job was erased when an older copy of the data was restored. */
  isLost: boolean;
}

export class SimClient {
  readonly name: string;
  acked: AckedJob[] = [];
  readonly api: SimApi;
  #left: number;
  #busy = 0;
  #n = 0;
  readonly #world: World;

  constructor(world: World, name: string) {
    this.#world = world;
    this.name = name;
    this.api = new SimApi(world, name);
    this.#left = world.knobs.jobsPerClient;
    void new SimReader(world, this);
    this.#next();
  }

  /** Nothing more will be submitted, and nothing waits for an answer. */
  get finished(): boolean {
    return this.#left === 0 && this.#busy === 0;
  }

  /** Drops the acknowledgments that the restore of an older copy has erased. */
  forgotten(): void {
    const { jobs, shadow } = this.#world.checker;
    for (const job of this.acked) {
      job.isLost = jobs.get(job.number)?.id !== job.id;
      job.parts = Math.min(job.parts, shadow.jobs.get(job.number)?.parts.length ?? job.parts);
    }
    this.acked = this.acked.filter(({ isLost }) => !isLost);
  }

  #next(): void {
    const { timeline, random, knobs } = this.#world;
    if (this.#left === 0) return;
    const gap = gapMs(knobs, this.#left, random.clients);
    timeline.after(gap, `${this.name} submits`, () => {
      this.#left--;
      this.#busy++;
      this.#submit();
      if (random.clients.chance(0.1)) this.#busyWithSame();
      this.#next();
    });
  }

  #busyWithSame(): void {
    const job = this.acked.at(-1);
    if (job) this.#reuseKey(job);
  }

  #submit(): void {
    const { random, knobs } = this.#world;
    const known = this.#world.clients.flatMap((client) => client.acked.map(({ id }) => id));
    const plain = knobs.burst
      ? drawSmallPlan(random.clients)
      : drawPlan(random.clients, knobs, known.slice(-6));
    const plan =
      this.#world.data?.withBlobs(plain) ?? this.#world.work?.withOptions(plain) ?? plain;
    const key = this.#key(plan);
    const id = random.ids.hex(16);
    const made = this.#world.submitted(id, plan);
    const twice = random.clients.chance(0.1) ? 2 : 1;
    for (let i = 0; i < twice; i++) {
      if (i > 0) this.#busy++;
      this.api.insist(
        (taker) => submitRequest(this.#world, taker, made, plan, key),
        (answer) => {
          if (answer.ok) this.#world.checker.submitAcked(answer.job, key);
        },
        (answer, tries) => {
          if (answer.ok && answer.skipped) return this.#skipped();
          if (answer.ok) return this.#created(answer.job, plan, i > 0);
          this.#busy--;
          this.#world.timeline.trace(`${this.name} was refused ${keyText(key)}: ${answer.code}`);
          const sure = tries.lost === 0 && twice === 1 && answer.code !== "key_reused";
          if (sure) this.#world.checker.refusedKeys.add(keyText(key));
        },
      );
    }
  }

  /** The answer names an earlier job with the same unique name. */
  #skipped(): void {
    const { work } = this.#world;
    if (work) work.counts.skipped++;
    this.#busy--;
  }

  #key(plan: JobPlan): RequestKey {
    const fingerprint = `${crc32(JSON.stringify(plan.spec))}`;
    const n = ++this.#n;
    if (this.#world.random.clients.chance(0.3)) {
      return { kind: "user", key: `${this.name}-${n}`, fingerprint };
    }
    return { kind: "client", client: this.name, n, fingerprint };
  }

  #created(number: number, plan: JobPlan, again: boolean): void {
    const id = this.#world.checker.jobs.get(number)?.id ?? "";
    if (!again) {
      const parts = plan.open ? 0 : plan.parts.length;
      this.acked.push({ number, id, plan, parts, isLost: false });
    }
    const { knobs, random, operator } = this.#world;
    // The operator's own cancels would nearly always come too late for a small job.
    if (knobs.burst && random.clients.chance(0.1)) operator.cancelJob(number);
    const job = this.acked.find((one) => one.number === number);
    if (plan.open && !again && job) this.#sendPart(job, 0);
    else this.#busy--;
  }

  #sendPart(job: AckedJob, part: number): void {
    const { checker, random, timeline } = this.#world;
    if (part === job.plan.diesAfter) {
      timeline.trace(`${this.name} dies in the middle of job ${job.number}`);
      this.#busy--;
      return;
    }
    const inputs = job.plan.parts[part];
    if (inputs === undefined) return this.#close(job);
    this.api.insist(
      ({ watch }) => {
        watch.touch(job.number);
        return { kind: "part", job: numberOf(job), part, input: partInput(inputs) };
      },
      (answer) => {
        if (answer.ok) checker.partAcked(job.number, part);
      },
      (answer) => {
        if (!answer.ok) {
          timeline.trace(`part ${part} of ${job.number} was refused: ${answer.code}`);
          this.#busy--;
          return;
        }
        job.parts = Math.max(job.parts, part + 1);
        const gap = random.clients.float() * 3_000;
        timeline.after(gap, "next part", () => this.#sendPart(job, part + 1));
      },
    );
  }

  #close(job: AckedJob): void {
    this.api.insist(
      () => ({ kind: "close", job: numberOf(job), parts: job.plan.parts.length }),
      () => {},
      () => {
        this.#busy--;
      },
    );
  }

  /** The same key with another body must be refused. */
  #reuseKey(job: AckedJob): void {
    const { world } = { world: this.#world };
    const text = [...world.checker.keys].find(([, number]) => number === job.number)?.[0];
    const name = text?.startsWith("user ") ? text.slice(5) : undefined;
    if (name === undefined) return;
    const key: RequestKey = { kind: "user", key: name, fingerprint: "another body" };
    const id = world.random.ids.hex(16);
    this.api.call(
      (taker) => submitRequest(world, taker, id, job.plan, key),
      (answer) => world.check(!answer.ok, `idempotency: key ${name} was taken with another body`),
      () => {},
    );
  }
}

/** Real requests name a job by id, so a lost job maps to 0, which no job has. */
function numberOf({ isLost, number }: AckedJob): number {
  return isLost ? 0 : number;
}

export function submitRequest(
  world: World,
  { loop, life }: Taker,
  id: string,
  plan: JobPlan,
  key: RequestKey,
): SubmitRequest {
  const taken = loop.peek((state) => state.jobNumbers.has(id));
  const needed = plan.spec.after.length > 0;
  const archived = needed ? life.master.disk.archive.endsById() : new Map<string, string>();
  const gone = [...archived].filter(([one]) => loop.peek((state) => !state.jobNumbers.has(one)));
  return {
    kind: "submit",
    // Every request has an id of its own; it is used only if the key is new.
    id: taken ? world.submitted(world.random.ids.hex(16), plan) : id,
    spec: (world.sharing ?? world.memory ?? world.builds)?.specOf(plan.spec) ?? plan.spec,
    open: plan.open,
    key,
    parts: plan.open ? [] : plan.parts.map(partInput),
    archived: new Map(gone),
    strictQueues: false,
  };
}

export function partInput(inputs: readonly SimInput[]): PartInput {
  const bytes = partBytes(inputs);
  const payloads = [...new Set(inputs.flatMap(({ reads }) => reads ?? []))];
  return { bytes, count: inputs.length, sum: crc32(bytes), payloads };
}
