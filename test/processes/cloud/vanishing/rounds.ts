/**
 * Deletes every process and disk of one cluster again and again, while callers go on. Each round checks what
 * was acknowledged in the round before. At the end, a new client checks everything on one more empty machine.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect, type Skein } from "skein";
import { Random } from "../../../simulator/random.ts";
import { until } from "../../tools.ts";
import { VanishingMachine } from "./machine.ts";
import { promises, type Check } from "./promises.ts";

export interface VanishingOptions {
  readonly rounds: number;
  readonly seed: number;
  /** SKEIN_JOURNAL, and the variables of a bucket. */
  readonly env: Readonly<Record<string, string>>;
  readonly trace?: (line: string) => void;
}

type Kind = keyof typeof promises;

const callers = 6;
/** An inline value, a payload of the masters, and a blob. */
const sizes = [100, 100, 100, 100, 100, 100, 30_000, 150_000];

export async function runVanishing({ rounds, seed, env, trace }: VanishingOptions) {
  const random = new Random(`vanishing ${seed}`);
  await using machine = await VanishingMachine.with({ ...env, SKEIN_SNAPSHOT_BATCHES: "100" });
  const access = { url: machine.url, token: await machine.start(), retryMs: 120_000 };
  await using skein = await connect(access);
  await using load = new Load(skein, random.fork("load"));
  for (let round = 1, checked = 0; round <= rounds; round++) {
    await load.grown(callers);
    // The first lives replay the whole journal, and all later ones need a cluster checkpoint.
    if (round === 3) await until(async () => (await skein.client.status()).journal.trimmed > 0);
    await sleep(random.between(0, 800));
    await machine.vanish();
    const before = load.kept.length;
    if (random.chance(0.2)) {
      // This life ends while it downloads, replays or is elected.
      await machine.begin();
      await sleep(random.between(200, 1_000));
      await machine.vanish();
    }
    await machine.start();
    await load.check(skein, checked, before);
    checked = before;
    trace?.(`round ${round}: ${before} acknowledged, ${load.problems.length} problems`);
    if (load.problems.length > 0) break;
  }
  await load[Symbol.asyncDispose]();
  await machine.vanish();
  await machine.start();
  await using last = await connect(access);
  await load.check(last, 0, load.kept.length);
  const { counts, problems } = load;
  const [found, made] = [await countJobs(last), counts.job + counts.result];
  if (found !== made) problems.push(`${made} jobs were acknowledged, and ${found} exist`);
  const { trimmed } = (await last.client.status()).journal;
  await machine.vanish();
  return { problems, counts, trimmed, said: machine.said };
}

class Load implements AsyncDisposable {
  readonly kept: { readonly name: string; readonly check: Check }[] = [];
  readonly counts: Record<Kind, number> = { job: 0, result: 0, file: 0, schedule: 0, token: 0 };
  readonly problems: string[] = [];
  readonly #callers: Promise<void>[];
  #asked = 0;
  #isOver = false;

  constructor(skein: Skein, random: Random) {
    this.#callers = Array.from({ length: callers }, () => this.#call(skein, random));
  }

  grown(by: number): Promise<void> {
    const wanted = this.kept.length + by;
    return until(() => this.kept.length >= wanted || this.problems.length > 0);
  }

  async check(skein: Skein, from: number, to: number): Promise<void> {
    const queue = this.kept.slice(from, to).values();
    const work = async () => {
      for (const { name, check } of queue) await this.#noting(`${name} is lost`, check(skein));
    };
    await Promise.all(Array.from({ length: 16 }, work));
  }

  async #call(skein: Skein, random: Random): Promise<void> {
    while (!this.#isOver) {
      const kind = kindOf(this.#asked);
      const size = random.pick(sizes);
      const name = `${kind}-${this.#asked++}-of-${size}`;
      const asked = promises[kind](skein, name, size).then((check) => {
        this.kept.push({ name, check });
        this.counts[kind]++;
      });
      await this.#noting(`${name} was not acknowledged`, asked);
      await sleep(random.between(0, 40));
    }
  }

  /** A call that hangs is a problem too. */
  async #noting(what: string, call: Promise<void>): Promise<void> {
    const late = sleep(90_000, "there was no answer", { ref: false });
    const why = await Promise.race([call.then(() => undefined, String), late]);
    if (why !== undefined) this.problems.push(`${what}: ${why}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    await Promise.all(this.#callers);
  }
}

function kindOf(n: number): Kind {
  if (n % 300 === 0) return "schedule";
  if (n % 300 === 1) return "token";
  if (n % 10 === 2) return "file";
  return n % 3 === 0 ? "result" : "job";
}

async function countJobs({ client }: Skein): Promise<number> {
  let page = await client.jobs({ limit: 1_000 });
  let count = page.items.length;
  while (page.nextCursor) {
    page = await client.jobs({ limit: 1_000, cursor: page.nextCursor });
    count += page.items.length;
  }
  return count;
}
