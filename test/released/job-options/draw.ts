// Generates job options as programs, HTTP clients and command lines write them, with occasional mistakes.

import type { Random } from "../../simulator/random.ts";

export type Drawn = Record<string, unknown>;
type Choices = Readonly<Record<string, readonly unknown[]>>;

/** The id of a job that exists in each comparison. */
export const earlierJob = "00000000000000e1";

const durations = [0, 1_500, "5s", "1h 30min", "01:30:00", "2 days"];
const booleans = [true, false];

// These lists are deliberately independent of the table that they test.
const policy: Choices = {
  queue: ["default", "mail"],
  priority: [0, -3, 7],
  needs: [{}, { cpu: "500m", memory: "1GiB" }, { gpu: 1, labels: { required: { os: "linux" } } }],
  timeouts: [{ run: "10m" }, { idle: 500, queued: "1h" }],
  retry: [{ attempts: 3, backoffMax: "1h" }, { backoff: ["1s", "1m"] }, { finalErrors: ["Gone"] }],
  concurrency: [
    { key: "api", limit: 2 },
    { key: "api", rate: "5/1s" },
    { key: "account", hold: true },
  ],
  onFailure: ["continue", "stop", "hold"],
  fenced: booleans,
  scratch: booleans,
  perSlot: [1, 4],
};
const rarePolicy: Choices = {
  gang: booleans,
  cache: [true, { age: "1d" }],
  environment: [{ prepare: "true" }],
};
const ofJob: Choices = {
  labels: [{}, { b: "1", a: "2" }],
  delay: [...durations, -5, "-1m"],
  after: [[], [earlierJob], [{ id: earlierJob, on: "ended" }]],
  tenant: ["acme"],
};
const ofUnique: Choices = {
  uniqueScope: ["submitter", "submitter", "task"],
  overlap: ["follow", "follow", "replace", "skip"],
  delayMax: durations,
};
const names = Object.keys({ ...policy, ...rarePolicy, ...ofJob, ...ofUnique, unique: [] });
const otherNames = ["dealy", "delayMs", "delayMaxMs", "by", "key", "detached", "at"];
const oddValues = [null, undefined, "", "soon", "1 mon", -1, 7, 1e15, true, [], { toString: 1 }];

export function drawOptions(random: Random): Drawn {
  const isUnique = random.chance(0.4);
  return withMistakes(random, 0.3, {
    ...some(random, 0.25, { ...policy, ...ofJob }),
    ...some(random, 0.03, rarePolicy),
    ...(isUnique && { unique: "user-7" }),
    ...some(random, isUnique ? 0.5 : 0.02, ofUnique),
  });
}

/** JSON also has the spellings that stored specs use. */
export function drawJsonOptions(random: Random): Drawn {
  const spellings = { timeouts: [{ silence: "3s" }], onFailure: ["ask"] };
  return { ...drawOptions(random), ...some(random, 0.1, spellings) };
}

export function drawDefinition(random: Random): Drawn {
  const undo = random.chance(0.3);
  return {
    name: "send",
    undo,
    policy: withMistakes(random, 0.03, {
      ...some(random, 0.15, policy),
      ...some(random, 0.2, { keysFrom: [{ tenant: { from: "shop" } }] }),
      ...(undo && some(random, 0.5, { undoRetry: [{ attempts: 9 }] })),
    }),
  };
}

/** The fields that only the master sets, or that only the API accepts. */
export function drawInternalFields(random: Random): Drawn {
  return some(random, 0.3, {
    group: ["g"],
    parent: ["p"],
    serves: [{ service: "s", version: 1 }],
    environment: [{ layers: [] }],
    hook: ["alerts"],
    mixes: [true],
    traceparent: [`00-${"1".repeat(32)}-${"2".repeat(16)}-01`],
    debouncedMs: [40],
    childOf: [{ job: earlierJob, task: 0, depth: 1, keeps: false }],
    undoOf: [{ job: earlierJob, task: 0 }],
    scheduled: [{ name: "nightly", wall: 5_000 }],
    origin: [{ seed: "s" }, { seed: "" }],
    callKey: ["call"],
    parentRank: [2],
    firstRun: [earlierJob],
    resumes: ["", earlierJob],
    retryOf: [earlierJob],
  });
}

/** Valid arguments, by the placeholder in a flag's usage. */
const flagValues: Readonly<Record<string, readonly string[]>> = {
  "<n>": ["1", "3"],
  "<time>": ["5s", "1h 30min", "0"],
  "<size>": ["2048", "4GiB"],
  "<job>": [earlierJob],
  "<k=v...>": ["cpu=2", "memory=512"],
  "<key=n>": ["api=2"],
  "<key=n/time>": ["api=5/1s"],
  "<scope>": ["task", "submitter"],
  "<what>": ["follow", "skip", "stop", "hold"],
};

export function drawArguments(random: Random, usages: readonly string[]): string[] {
  return usages.flatMap((usage) => {
    const [flag = "", placeholder] = usage.split(" ");
    if (!random.chance(flag === "--unique" ? 0.5 : 0.15)) return [];
    if (placeholder === undefined) return [flag];
    const values = random.chance(0.05) ? ["", "-1m", "5000", "1s,1m"] : flagValues[placeholder];
    return [`${flag}=${random.pick(values ?? ["api"])}`];
  });
}

function some(random: Random, chance: number, choices: Choices): Drawn {
  const drawn = Object.entries(choices).filter(() => random.chance(chance));
  return Object.fromEntries(drawn.map(([name, values]) => [name, random.pick(values)]));
}

/** Also shuffles the options, because their order must not affect what is stored. */
function withMistakes(random: Random, chance: number, options: Drawn): Drawn {
  const all = { ...options };
  while (random.chance(chance)) {
    const name = random.pick([...names, ...otherNames]);
    all[name] = oddValues[random.between(0, oddValues.length - 1)];
  }
  const shuffled: [string, unknown][] = [];
  for (const entry of Object.entries(all))
    shuffled.splice(random.between(0, shuffled.length), 0, entry);
  return Object.fromEntries(shuffled);
}
