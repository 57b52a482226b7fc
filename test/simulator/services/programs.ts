// The programs that the user deploys. A version's command line says how its replicas behave.

import type { SetServiceRequest } from "../../../src/core/services/change.ts";
import type { Code } from "../../../src/protocol/model.ts";
import type { Random } from "../random.ts";
import type { ServiceKnobs } from "./knobs.ts";

const good = ["good", "good", "good", "slow"] as const;
const bad = ["never ready", "exits", "crashes when called", "hangs", "falls sick"] as const;

export type Behavior = (typeof good)[number] | (typeof bad)[number];

export type Change = SetServiceRequest["change"];

export function behaviorOf(code: Code | undefined): Behavior {
  const said = code?.kind === "command" ? code.argv[0] : undefined;
  return bad.find((one) => one === said) ?? good.find((one) => one === said) ?? "good";
}

export function isGood(code: Code | undefined): boolean {
  return good.some((one) => one === behaviorOf(code));
}

/** Every deploy has a program of its own, so this text tells which request made a version. */
export function programOf(code: Code | undefined): string {
  return code?.kind === "command" ? code.argv.join(" ") : "";
}

/** A good version that any worker has room for. */
export function plainVersion(n: number, behavior: Behavior = "good"): Change {
  return {
    code: { kind: "command", argv: [behavior, `#${n}`], env: {}, stdin: "none" },
    needs: { amounts: { memory: 20 }, required: {} },
    concurrency: 100,
    timeoutMs: 15_000,
    startMs: 20_000,
    drainMs: 30_000,
    stopFirst: false,
  };
}

export function drawVersion(random: Random, knobs: ServiceKnobs, n: number): Change {
  const plain = plainVersion(n, random.pick(random.chance(knobs.badShare) ? bad : good));
  if (knobs.isGentle) return plain;
  const amounts = {
    memory: random.pick([20, 20, 400]),
    ...(random.chance(0.2) && { cpu: 1_000 }),
    ...(random.chance(knobs.cardShare) && { card: random.pick([1_000, 1_000, 1_000, 2_000]) }),
  };
  return {
    ...plain,
    needs: { amounts, required: random.chance(0.05) ? { zone: "b" } : {} },
    concurrency: random.pick([2, 100]),
    drainMs: random.pick([5_000, 30_000, 90_000]),
    stopFirst: random.chance(knobs.stopFirstShare),
  };
}

/** A service that sleeps needs a master to wake it, so a gentle run has none. */
export function drawRange(random: Random, { isGentle }: ServiceKnobs): Change {
  const min = random.pick(isGentle ? [1, 2, 3, 8] : [0, 1, 1, 2, 3, 8]);
  return { replicas: { min, max: min === 0 || random.chance(0.3) ? min + 4 : min } };
}
