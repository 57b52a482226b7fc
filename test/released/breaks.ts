// The deliberate breaks since the previous release. interface.test.ts allows no other, and requires each in the changelog.

export interface Break {
  /** The text by which the changelog names it. */
  readonly name: string;
  /** The lines of interface.ts that are gone. */
  readonly offers?: RegExp;
  /** The uses of types that no longer compile, as compare-types.ts names them. */
  readonly types?: readonly string[];
  /** What to replace in a file of the release's declarations. It would otherwise break every type that contains it, and so hide other changes. */
  readonly declaration?: readonly [path: string, text: RegExp, by?: string];
}

const ofSkein = (start: string) => ["sdk/skein.d.ts", new RegExp(`^ +${start}.*`, "m")] as const;

export const breaks: readonly Break[] = [
  { name: "--silence", offers: / --silence / },
  { name: "skein map --shell", offers: /^skein map --shell\b/ },
  { name: "skein job retry --failed", offers: /^skein job retry --failed$/ },
  { name: "skein map --stop", offers: /^skein map --stop$/ },
  { name: "skein worker drain --undo", offers: /^skein worker drain --undo$/ },
  { name: "skein token end", offers: /^skein token end\b/ },
  { name: "skein data remove", offers: /^skein data remove\b/ },
  { name: "skein incident ID", offers: /^skein incident argument id$/ },
  { name: "skein incident --list", offers: /^skein incident --list$/ },
  { name: "--ended-max", offers: /^skein backup --ended-max is "10GiB" / },
  { name: "spec.group", offers: / takes .* \.spec \.group is / },
  { name: "spec.parent" },
  { name: "SKEIN_TOKEN_FILE" },
  { name: "https://example.com/skein" },
  { name: "--url" },
  { name: "SKEIN_WORKER" },
  { name: 'connect({ token: "" })' },

  { name: "begun", declaration: ["sdk/undone-task.d.ts", /readonly begun.*/] },
  { name: "ctx.save", declaration: ["sdk/task-context.d.ts", /readonly saved?:.*/g] },
  { name: "outlive", declaration: ["sdk/spec.d.ts", /readonly outlive.*/] },
  { name: "timeouts.silence", declaration: ["protocol/policy/policy.d.ts", /readonly silence.*/] },
  { name: 'onFailure: "ask"', declaration: ["protocol/policy/policy.d.ts", / \| "ask"/] },
  { name: "client.endTokens", declaration: ["client/token-calls.d.ts", /endTokens\(.*/] },
  { name: "skein.enqueue()", declaration: ofSkein("enqueue\\(") },
  { name: "skein.enqueueMany()", declaration: ofSkein("enqueueMany\\(") },
  { name: "skein.sql()", declaration: ofSkein("sql\\(") },
  { name: "skein.queue()", declaration: ofSkein("queue\\(") },
  { name: "skein.where()", declaration: ofSkein("where\\(") },
  { name: "skein.job(task, id)", declaration: ofSkein("job<.*\\(task") },
  { name: "skein.payload()", declaration: ofSkein("payload\\(") },
  { name: "ProducerOptions", declaration: ["producer/producer.d.ts", /readonly skein\?.*/] },
  { name: "DefinedPolicy", declaration: ["sdk/task.d.ts", /(?<=readonly policy:).*/, "any;"] },
  {
    name: "CommandResult",
    declaration: [
      "sdk/values/types.d.ts",
      /(?<=type BothSides =).*/,
      "Readonly<Record<string, StoredFile>>;",
    ],
  },

  { name: "mismatches", offers: /^POST \/v1\/attempt\/steps .* \.(review|mismatches) / },
  {
    name: "parked",
    declaration: ["client/named/queue-types.d.ts", /(?<=type QueuedState =)/, ' "parked" |'],
  },
  {
    name: '"parked"',
    declaration: ["worker/hosted/types.d.ts", /(?<=readonly kind: "warning")/, ' | "parked"'],
  },

  { name: "--overtaken-undos", offers: / --overtaken-undos$/ },
  { name: "overtakenUndos" },
  { name: "ancestors", offers: /^POST \/v1\/jobs:\w+ .*\.(overtaken|ancestors)\b/ },

  { name: "warning", offers: /^POST \/v1\/enqueue 200 \S+ \.warning is / },
  {
    name: "concurrency",
    declaration: [
      "protocol/policy/policy.d.ts",
      /(?<=interface TaskConcurrency \{[^}]*readonly key): string/,
      "?: string | undefined",
    ],
  },
  {
    name: '"app"',
    declaration: [
      "protocol/policy/per-job-options.d.ts",
      /(?<=readonly uniqueScope\?:)/,
      ' "app" |',
    ],
  },
  {
    name: "tenant: null",
    declaration: ["protocol/policy/per-job-options.d.ts", /(?<=readonly tenant\?:)/, " null |"],
  },
  { name: "discarded", offers: / \.discarded\b/ },
  { name: "isExposed", offers: /^GET \/v1\/attempt\/undo .*\.isExposed / },

  { name: "job.stream()" },
  { name: "emitDecoratorMetadata" },
  { name: "scripts", offers: / \.scripts\b/ },
  { name: "BufferJson", types: ["read BufferJson"] },
  { name: "EventName", types: ["read EventName"] },
  { name: "WholeClient", types: ["read WholeClient"] },
];
