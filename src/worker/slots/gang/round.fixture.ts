// The members of one round in this process, on real sockets.

import { randomBytes, randomInt } from "node:crypto";
import type { Clock } from "../../../lib/clock.ts";
import type { SlotRound } from "../common/wire.ts";
import { checkPort } from "./addresses.ts";
import { joinRound, type Member } from "./member.ts";

export type FunctionMember = Required<Omit<Member, "environment">>;

/** The ports lie below those of real gangs and replicas, which other tests use meanwhile. */
export async function freeRound(hosts: readonly string[]): Promise<SlotRound> {
  for (;;) {
    const secret = randomBytes(32).toString("hex");
    const round = { secret, hosts, port: randomInt(10_000, 19_000), amounts: { cpu: 1_000 } };
    const checks = await Promise.allSettled(hosts.map((_, rank) => checkPort(round, rank)));
    if (checks.every(({ status }) => status === "fulfilled")) return round;
  }
}

export class TestRound implements Disposable {
  readonly round: SlotRound;
  readonly #members: Member[] = [];

  constructor(round: SlotRound) {
    this.round = round;
  }

  async join(task: number, { attempt = 1, clock }: { attempt?: number; clock?: Clock } = {}) {
    const joined = await joinRound(this.round, { job: "j", task, attempt }, "function", clock);
    if (joined.kind === "refused") throw new Error(joined.error.message);
    this.#members.push(joined.member);
    // A function's member has everything but variables.
    return joined.member as FunctionMember;
  }

  async pair(clock?: Clock): Promise<[FunctionMember, FunctionMember]> {
    const options = clock ? { clock } : {};
    return [await this.join(0, options), await this.join(1, options)];
  }

  [Symbol.dispose](): void {
    for (const member of this.#members) member.close?.();
  }
}
