// A cluster for the tests of limits on calls. It packs and checks its state after each turn.

import type { JobSpec } from "../../protocol/model.ts";
import type { LimitDeclaration, StepUse, TaskUse } from "../../protocol/model/call-limits.ts";
import { plainSpec } from "../cluster.fixture.ts";
import { digestOf } from "../digest.ts";
import { assert } from "../invariants.ts";
import type { AnswerOf, Request } from "../machine.ts";
import { packWaiting } from "../packing/pack.ts";
import { MemorySpill } from "../packing/spill.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { createState, type State } from "../state.ts";
import { StepCluster } from "../steps/steps.fixture.ts";

export class LimitCluster extends StepCluster {
  /** The tests set it, because a fixture cannot import the simulator. */
  static check: (state: State) => void;
  isChecked = true;

  constructor(permits = 100, featureLevel = 12) {
    super(Object.assign(createState("test", new MemorySpill(0)), { featureLevel }));
    if (permits > 0) this.join("w", { cpu: permits * 1_000 });
  }

  override ask<R extends Request>(request: R): AnswerOf<R> {
    const answer = super.ask(request);
    if (this.isChecked) LimitCluster.check(this.state);
    while (packWaiting(this.state));
    return answer;
  }

  tryAdd(spec: Partial<JobSpec>, ...inputs: unknown[]) {
    const lines = (inputs.length > 0 ? inputs : [null]).map((one) => `${JSON.stringify(one)}\n`);
    const bytes = new TextEncoder().encode(lines.join(""));
    return this.ask({
      kind: "submit",
      id: (++this.ids).toString(16).padStart(16, "0"),
      spec: { ...plainSpec, ...spec },
      parts: [{ bytes, count: lines.length, sum: 0, payloads: [] }],
      open: false,
      key: null,
      archived: new Map(),
      strictQueues: false,
    });
  }

  /** Returns the job's number, because its object changes when it is packed. */
  add(spec: Partial<JobSpec>, ...inputs: unknown[]): number {
    const answer = this.tryAdd(spec, ...inputs);
    if (!answer.ok) throw new Error(answer.message);
    return answer.job;
  }

  addMany(count: number, spec: Partial<JobSpec>, ...inputs: unknown[]): number[] {
    return Array.from({ length: count }, () => this.add(spec, ...inputs));
  }

  get running(): number[] {
    return [...this.state.workers.values()].flatMap(({ active }) => [...active.keys()]);
  }

  states(...jobs: number[]): string {
    return jobs.map((job) => this.letters(this.job(job))).join("");
  }

  finish(...jobs: number[]): void {
    for (const job of jobs) this.end(this.job(job));
  }

  /** Returns the type of the last record that the request has added. */
  take(job: number, name: string, ...uses: StepUse[]): string | undefined {
    const answer = this.record(this.job(job), { type: "limit", name, action: "take", uses });
    if (!answer.ok) return answer.code;
    return this.recorded.findLast((one) => one.endsWith(` ${name}`))?.split(" ")[0];
  }

  release(job: number, name: string): void {
    this.record(this.job(job), { type: "limit", name, action: "release" });
  }

  /** Continues from a snapshot, which has nothing that is derived. */
  reload(): void {
    const before = digestOf(this.state);
    this.state = decodeState(structuredClone(encodeState(this.state)));
    assert(digestOf(this.state) === before, "the snapshot has changed the digest");
    this.wait(0);
  }
}

export function using(...uses: (LimitDeclaration | TaskUse)[]): { uses: TaskUse[] } {
  return { uses: uses.map((use) => ("limit" in use ? use : { limit: use })) };
}

export function perSecond(name: string, count: number): LimitDeclaration {
  return { name, rate: { count, perMs: 1_000 } };
}
