// Every option in the table of job fields reaches the master. The compiler cannot see that a converter omits one.

import { Command } from "commander";
import { expect, test } from "vitest";
import { cacheOptions, jobOptions, toSubmitOptions } from "../src/cli/submit/job-options.ts";
import { readMembers } from "../src/master/api/named/members.ts";
import { enqueueOptions, optionRows, type OptionRow } from "../src/protocol/model/job-options.ts";
import { defineTask } from "../src/sdk/index.ts";
import { toSpec, type SubmitOptions } from "../src/sdk/spec.ts";

type Sampled = OptionRow<{ unit: "none" | "custom" }>["name"];

const samples: Required<Pick<SubmitOptions, Sampled>> = {
  priority: 2,
  needs: { cpu: 2 },
  timeouts: { run: "1m" },
  retry: { attempts: 2 },
  concurrency: { key: "api", limit: 2 },
  onFailure: "stop",
  fenced: true,
  scratch: true,
  gang: true,
  perSlot: 2,
  environment: { prepare: "true" },
  cache: true,
  labels: { team: "mail" },
  after: ["00000000000000e1"],
  uniqueScope: "task",
  overlap: "skip",
};

/** "5s" is valid both as text and as a duration. */
const sampleOf = ({ name }: OptionRow) => ({ [name]: Reflect.get(samples, name) ?? "5s" });

test("a submit converts each option, except those that depend on its inputs or uploads", () => {
  const task = defineTask({ name: "send", run: () => null });
  const code = { kind: "function", bundle: "a".repeat(64) } as const;
  const missing = optionRows.filter((row) => !(row.field in toSpec(task, code, sampleOf(row))));
  expect(missing.map(({ name }) => name)).toEqual(["environment", "after"]);
});

test.for(enqueueOptions)("an enqueue reads $name", (row) => {
  const body = JSON.stringify({ jobs: [{ task: "send", ...sampleOf(row) }] });
  const memory = { budget: { parsedBytesMax: Infinity }, parsedBytes: 0 } as never; // it reads no more
  const [member] = readMembers(Buffer.from(body), 0, memory);
  const place = row.scope === "kind" ? "policy" : "own";
  if (row.name === "delay") expect(member).toHaveProperty("atWall", 5_000);
  else expect(member).toHaveProperty([place, row.field]);
});

const flags = optionRows.flatMap((row) =>
  Object.keys(row.flags).map((usage) => ({ usage, name: row.name })),
);
const flagArguments = ["5s", "2", "cpu=2", "api=5/1s", "00000000000000e1", "stop", "skip", "task"];

test.for(flags)("$usage sets $name", ({ usage, name }) => {
  const setsOption = (argument: string) => {
    const command = jobOptions(new Command().exitOverride().configureOutput({ writeErr() {} }));
    for (const option of cacheOptions()) command.addOption(option);
    const required = name === "overlap" ? ["--unique=one"] : [];
    try {
      command.parse([usage.replace(/ .*/, `=${argument}`), ...required], { from: "user" });
      return toSubmitOptions(command.opts())[name] !== undefined;
    } catch {
      return false; // the flag takes another kind of argument
    }
  };
  expect(flagArguments.some(setsOption)).toBe(true);
});
