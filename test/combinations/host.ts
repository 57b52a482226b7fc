// An application's process with a real hosted worker. The worker's two threads share this one, so this file stands in
// for src/worker/hosted/agent-thread.ts.

import { systemClock, type Clock } from "../../src/lib/clock.ts";
import { inRootContext } from "../../src/lib/root-context.ts";
import { HostedLife } from "../../src/worker/hosted/hosted-life.ts";
import { HostedRunner } from "../../src/worker/hosted/hosted-runner.ts";
import { hostedTasks } from "../../src/worker/hosted/hosted-tasks.ts";
import { Offers } from "../../src/worker/hosted/offers.ts";
import type { ClusterAccess, FromThread, ToRunner } from "../../src/worker/hosted/thread-wire.ts";
import type { TaskDefinition } from "../../src/worker/slots/child/slot-scope.ts";
import type { Caller } from "./providers.ts";

export interface App {
  readonly tasks: (caller: Caller) => readonly object[];
  readonly limits?: readonly (readonly [of: { queue: string } | { task: string }, limit: number])[];
}

export class Host implements Caller {
  readonly id: string;
  readonly version: number;
  readonly accepted = Promise.withResolvers<void>();
  readonly exited = Promise.withResolvers<void>();
  readonly jobsWithProblems = new Set<string>();
  isDead = false;
  leftAt = Infinity;
  #speed = 1;
  readonly #runner: HostedRunner;
  readonly #life: HostedLife;
  #withheld: ToRunner[] | undefined;

  constructor(id: string, version: number, access: ClusterAccess, app: App) {
    this.id = id;
    this.version = version;
    const offers = new Offers("shop", `v${version}`);
    // `createWorker` passes tasks to its slot in the same way.
    for (const task of app.tasks(this)) offers.handle(task as TaskDefinition);
    for (const [of, limit] of app.limits ?? []) offers.setLimit(of, limit);
    const tasks = hostedTasks({ app: "shop", version: `v${version}` }, (name) => offers.find(name));
    this.#runner = new HostedRunner(
      tasks,
      (bytes) => inOtherThread(() => this.#life.receive({ kind: "frame", bytes })),
      {
        started() {},
        progress() {},
        settled() {},
        ended() {},
        logged() {},
        problem: ({ job }, text) => {
          if (text.includes("The job continues with the new value"))
            this.jobsWithProblems.add(job.job);
        },
      },
    );
    const rows = this.#runner.rows.shared;
    const post = (message: FromThread) => inOtherThread(() => this.#take(message));
    const clock: Clock = {
      ...systemClock,
      after: (ms, fire) => systemClock.after(ms / this.#speed, fire),
    };
    this.#life = new HostedLife(
      { id, version: "0.0.0", labels: {}, access, source: "url", offer: offers.first(), rows },
      { address: "", clock, post },
    );
  }

  /** Like `worker.close`, followed by the exit of the process. */
  close(graceMs: number): void {
    this.#life.receive({ kind: "leave", graceMs });
    this.leftAt = Math.min(this.leftAt, Date.now());
  }

  /** No thread can be killed here, so the worker closes in fast motion. Keep it off the network until this resolves. */
  crash(): Promise<void> {
    this.isDead = true;
    this.#speed = 100;
    this.close(0);
    return this.exited.promise;
  }

  /** The worker keeps taking jobs and responding to pings, but calls no handler until the result is called. */
  withholdJobs(): () => void {
    const withheld: ToRunner[] = (this.#withheld = []);
    return () => {
      this.#withheld = undefined;
      for (const message of withheld) this.#runner.take(message);
    };
  }

  #run(message: ToRunner): void {
    if (this.#withheld && message.kind !== "ping") this.#withheld.push(message);
    else this.#runner.take(message);
  }

  #take(message: FromThread): void {
    if (message.kind === "outcomes" || message.kind === "problem" || message.kind === "locate")
      return;
    if (message.kind === "accepted") return this.accepted.resolve();
    if (message.kind !== "exit" && message.kind !== "refused") return this.#run(message);
    if (message.kind === "refused" || message.exit.kind !== "left")
      throw new Error(`${this.id} was rejected: ${JSON.stringify(message)}`);
    this.isDead = true;
    this.#runner.close("its worker has stopped");
    this.exited.resolve();
  }
}

function inOtherThread(act: () => void): void {
  inRootContext(() => setImmediate(act));
}
