/** The jobs of a backlog. Each follows from its number, so the audit can compute what was enqueued. */
import type { EnqueueOptions } from "skein/producer";
import { between, randomFrom } from "../../lib/random.ts";

export interface Load {
  readonly jobs: number;
  /** The size of each input as JSON. */
  readonly bytes: number;
  readonly shape: Shape;
}

export const shapes = ["plain", "tenants", "keys", "key-each", "retries"] as const;
export type Shape = (typeof shapes)[number];

export interface Input {
  readonly to: string;
  readonly body: string;
  /** The first attempt throws. */
  readonly fails?: true;
}

export const inputBytesMin = 100;
const [tenants, keys] = [1_000, 100];
/** The same text recurs only at this distance, which is beyond the window of a compressor. */
const corpusBytes = 32 * 2 ** 20;
let corpus: string | undefined;

export const idOf = (n: number): string => `letter-${n}`;

export function jobOf(load: Load, n: number) {
  return { task: "letter", id: idOf(n), input: inputOf(load, n), ...optionsOf(load, n) };
}

export function inputOf({ bytes, shape }: Load, n: number): Input {
  const head = { to: `user${n}@example.com`, ...(shape === "retries" && { fails: true as const }) };
  const length = bytes - JSON.stringify({ ...head, body: "" }).length;
  corpus ??= newCorpus();
  const from = (n * bytes) % (corpusBytes - bytes);
  return { ...head, body: corpus.slice(from, from + length) };
}

function optionsOf({ shape, jobs }: Load, n: number): EnqueueOptions {
  switch (shape) {
    case "plain":
      return {};
    case "tenants":
      return { tenant: `customer-${n % tenants}` };
    case "keys":
      return { concurrency: { key: `host-${n % keys}`, limit: 5 } };
    case "key-each":
      return { concurrency: { key: `user-${n}`, limit: 1 } };
    case "retries":
      // As in an outage of a provider, much of the backlog fails before the first retry is due.
      return { retry: { attempts: 2, backoff: Math.min(60_000, Math.ceil(jobs / 4)) } };
  }
}

/** Random words, of which a few are frequent and most are rare. They compress about as well as prose. */
function newCorpus(): string {
  const random = randomFrom(1);
  const letter = () => String.fromCodePoint(between(random, 97, 122));
  const word = () => `${Array.from({ length: between(random, 2, 9) }, letter).join("")} `;
  const words = Array.from({ length: 5_000 }, word);
  const text = Buffer.alloc(corpusBytes);
  for (let at = 0; at < corpusBytes;)
    at += text.write(words[Math.floor(words.length ** random())] ?? " ", at, "latin1");
  return text.toString("latin1");
}
