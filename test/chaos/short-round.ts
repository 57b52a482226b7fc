// Runs a chaos round as a test, with each of its nemeses about once.
import { expect } from "vitest";
import type { NemesisName } from "./nemeses.ts";
import { runRound, type RoundOptions } from "./round.ts";

export async function expectPromisesHold(options: Omit<RoundOptions, "seconds">): Promise<void> {
  const round = await runRound({
    ...options,
    seconds: 1,
    producer: "relay",
  });
  const { violations, history, strikes, tasks, terms, kept } = round;
  expect(violations, `history and data are kept in ${kept}`).toEqual([]);
  expect(tasks).toBeGreaterThan(0);
  const stamped = history.operations.filter((one) => one.kind === "read" && one.index);
  expect(stamped.length).toBeGreaterThan(0);
  console.log(
    `seed ${options.seed}: ${strikes} faults, ${terms} terms, ${tasks} tasks: no violations`,
  );
}

export function namesOf<Name extends NemesisName>(
  nemeses: Readonly<Record<Name, unknown>>,
): Name[] {
  // These tables have no other keys.
  return Object.keys(nemeses) as Name[];
}
