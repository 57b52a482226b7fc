// Gives the same generated job options to this source and to the previous release. The results are compared as text,
// because the order of fields determines hashes and stored bytes.

import { afterAll, expect, test } from "vitest";
import { z } from "zod";
import { limits } from "../../src/protocol/limits.ts";
import { Random } from "../simulator/random.ts";
import { currentBuild, releasedBuild, type Build } from "./job-options/builds.ts";
import { commandOf, routes, shownOptions } from "./job-options/routes.ts";
import { installRelease, previousRelease } from "./releases.ts";

const seeds = 1_000;
const installed = installRelease(previousRelease);
afterAll(() => installed[Symbol.dispose]());
const released = await releasedBuild(installed.folder);

/** A hint that lists the known options also has those that were added since. */
const addedNames = Object.keys(currentBuild.enqueuedJobSchema.shape).filter(
  (name) => !(name in released.enqueuedJobSchema.shape),
);

/** The refusals that have changed since the release, as replacements in its outcomes. */
const changedRefusals: readonly (readonly [string | RegExp, string])[] = [
  [String.raw`\"submitter\" or \"task\"`, String.raw`\"submitter\" or \"task\" or \"app\"`],
  ["one of submitter, task.", "one of submitter, task, app."],
  [
    /The concurrency key undefined has neither .*? in order\./,
    String.raw`concurrency must be an object.","code":"invalid","hint":"For example: { key: \"api\", limit: 5 }.`,
  ],
  // The entries are decided at the release's feature level, and without masters to name.
  [
    /uniqueScope \\"task\\" is only for .*? instead\./,
    String.raw`Master  runs , which cannot read uniqueScope \"task\".","code":"not_yet","hint":"Upgrade it. The leader stops waiting for a stopped master within ${limits.masterForgottenMs / 60_000} minutes.`,
  ],
];

const updated = (outcome: string) =>
  changedRefusals.reduce((text, [before, now]) => text.replace(before, now), outcome);

/** The help of these flags describes defaults that have changed since the release. */
const changedHelp = /^--unique(-scope)? /;

/** The master reads these fields of an enqueue only to decide whether it is refused, and never stores them. */
const onlyChecked = ["keepsFirst", "isDelay", "calledWall", "converted"];

/** Parsed requests have gained these fields. The release's options must leave them unset. */
const addedFields = ["topic", "inheritsTenant"];

function outcomeOf(run: () => unknown): string {
  try {
    return JSON.stringify(run(), withAllDetails);
  } catch (error) {
    return JSON.stringify(error, withAllDetails);
  }
}

function withAllDetails(this: Record<string, unknown>, key: string, json: unknown): unknown {
  const value = this[key];
  if (onlyChecked.includes(key)) return undefined;
  if (addedFields.includes(key) && value === undefined) return undefined;
  if (!(value instanceof Error)) return json === undefined ? "(undefined)" : json;
  const [code, hint, fields] = ["code", "hint", "fields"].map((name) => Reflect.get(value, name));
  const parts = String(hint)
    .replace(/^The (options are|only option is) /, "Use one of ")
    .split(", ")
    .filter((part) => !addedNames.includes(part));
  return { error: value.message, code, hint: parts.join(", "), fields };
}

test.for(Object.entries(routes))(`${previousRelease} agrees on %s`, ([name, route]) => {
  let accepted = 0;
  for (let seed = 0; seed < seeds; seed++) {
    const outcome = (build: Build) =>
      outcomeOf(() => route(build, new Random(`${name}/${seed}`), released));
    const [expected, actual] = [updated(outcome(released)), outcome(currentBuild)];
    expect(actual, `seed ${seed}`).toBe(expected);
    if (!expected.includes('{"error":')) accepted++;
  }
  // Two builds that fail on everything would also agree.
  expect(accepted).toBeGreaterThan(seeds / 5);
  expect(accepted).toBeLessThan(seeds);
});

test.for([false, true])(
  `each flag of ${previousRelease} keeps its help (many tasks: %s)`,
  (manyTasks) => {
    const helpOf = (build: Build) =>
      shownOptions(commandOf(build, manyTasks)).map((one) =>
        [one.flags, one.description, one.helpGroupHeading].join(" | "),
      );
    const kept = helpOf(released).filter((help) => !changedHelp.test(help));
    expect(helpOf(currentBuild)).toEqual(expect.arrayContaining(kept));
  },
);

test(`the API describes each option of a schedule as ${previousRelease} did`, () => {
  const described = (build: Build) => z.toJSONSchema(build.scheduleSettingsSchema, { io: "input" });
  // breaks.ts lists the options that the release has deprecated.
  // `uniqueScope` has gained a value, and the fields of `concurrency` have become optional.
  const current = (name: string, value?: { deprecated?: true }) => {
    const list = Array.isArray(value) && `${name}: ${value.join()}`;
    if (list === "enum: submitter,task") return ["submitter", "task", "app"];
    return value?.deprecated || list === "required: key,limit" ? undefined : value;
  };
  const expected = JSON.parse(JSON.stringify(described(released), current));
  expect(described(currentBuild)).toMatchObject(expected);
});
