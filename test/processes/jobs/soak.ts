/**
 * `npm run soak:jobs -- [--minutes 20] [--seed 1] [--rate N]` finds how many small jobs a cluster can run, and then
 * sends half as many while it kills leaders, workers and shared slots at random. It fails if an outcome is lost,
 * doubled or wrong, or if memory, handles, files or disk still grow once retention has begun.
 */
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { parseArgs } from "node:util";
import { inputOf } from "../../../bench/lib/application.ts";
import { makeTemporaryDirectory } from "../../../bench/lib/cleanup.ts";
import { Random } from "../../simulator/random.ts";
import { readLedger } from "../ledger.ts";
import { ProcessCluster, until } from "../process-cluster.ts";
import { checkAllLive, faults, faultsInTurns, workers, type Target } from "./faults.ts";
import { growthOf, samplesLeast, type Sample } from "./growth.ts";
import { JobLoad, optionsOf } from "./job-load.ts";
import { describeSample, ofFolder, sampleOf } from "./sample.ts";
import { taskOf } from "./soak-tasks.ts";

const ledger = join(makeTemporaryDirectory("soak"), "ledger");
/** The least that `--history` and `--archive` take. */
const [historyMiB, archiveMiBLeast] = [64, 16];
/** A shorter run has no time to fill its stores, so it only proves the outcomes. */
const judgedMinutes = 5;

interface Soak extends Target {
  readonly load: JobLoad;
}

/** An empty segment of a master takes 150 KiB, and the filter of a worker's segment 256 KiB. */
const limits = {
  timelineKeptRows: 1_000,
  logsBytesMax: 3 * 2 ** 20,
  logSegmentBytes: 2 * 2 ** 20,
  logsWorkerBytesMax: 2 ** 20,
  logWorkerSegmentBytes: 2 ** 16,
};

/** The archive has room for about `keptJobs`. */
async function startCluster(keptJobs: number): Promise<ProcessCluster> {
  const env = () => ({
    TEST_LIMITS: JSON.stringify(limits),
    TEST_LEDGER: ledger,
    SKEIN_SNAPSHOT_BATCHES: "2000",
    SKEIN_LOST_AFTER_MS: "4000",
  });
  const archiveMiB = Math.max(archiveMiBLeast, Math.ceil((keptJobs * 400) / 2 ** 20));
  const masterArgs = ["--history", `${historyMiB}MiB`, "--archive", `${archiveMiB}MiB`];
  const cli = () => fileURLToPath(new URL("./small-limits.mjs", import.meta.url));
  return ProcessCluster.start({
    masters: 3,
    workers: workers.length,
    cpus: 2,
    masterArgs,
    env,
    cli,
  });
}

/** The rate at which the soak's jobs from 64 callers have all ended, without faults and without the audit. */
async function fullRate(seconds: number): Promise<number> {
  await using cluster = await startCluster(10_000_000);
  await using skein = await cluster.connect();
  let [sent, rate, before] = [0, 100, 0];
  // Each batch tells how large the next one must be. The cluster is warm when the rate has stopped rising.
  for (let batch = 0; batch < 3 || rate > 1.15 * before; batch++) {
    before = rate;
    const [began, from, to] = [performance.now(), sent, sent + rate * seconds];
    const caller = async () => {
      while (sent < to) {
        const n = ++sent;
        await skein.submit(taskOf(n), inputOf(n), optionsOf(n));
      }
    };
    await Promise.all(Array.from({ length: 64 }, caller));
    await until(async () => {
      const { waiting, assigned } = await skein.client.queue("default");
      return waiting + assigned === 0;
    });
    rate = ((sent - from) * 1_000) / (performance.now() - began);
  }
  return rate;
}

async function soak(minutes: number, rate: number, random: Random): Promise<string[]> {
  const keptJobs = rate * Math.max(20, (minutes * 60) / 8);
  await using cluster = await startCluster(keptJobs);
  await using sender = await cluster.connect();
  await using auditor = await cluster.connect();
  const load = new JobLoad(sender, auditor, { rate, behindMax: keptJobs / 3 });
  // The first jobs wait for their bundle and their slots, which should not count against the rate.
  await until(() => load.audited > 0 || load.wrong.length > 0);
  const [began, early] = [performance.now(), load.sent];
  const watched = await strikeAndWatch(
    { cluster, client: auditor.client, load, random },
    minutes,
  ).catch((error: unknown) => [String(error), cluster.stderr.slice(-2_000)]);
  const reached = Math.round(((load.sent - early) * 1_000) / (performance.now() - began));
  await load.stop();
  const jobs = `${load.audited} of ${load.sent} jobs were audited`;
  console.log(`${jobs}, at ${reached} a second. ${load.keysSentAgain} keys were sent three times.`);
  const { killed } = load;
  console.log(
    `${killed.workers} attempts died with a worker, and ${killed.slots} with a shared slot.`,
  );
  const isUnsuccessful = minutes >= judgedMinutes && Math.min(killed.workers, killed.slots) === 0;
  const missed = isUnsuccessful ? ["the kills of workers or of shared slots hit no attempt"] : [];
  const slow = reached < 0.8 * rate ? [`only ${reached} jobs a second could be sent`] : [];
  const runs = readLedger(ledger);
  const twice = runs.length - new Set(runs.map(({ task, attempt }) => `${task} ${attempt}`)).size;
  const doubled = twice > 0 ? [`${twice} attempts started more than once`] : [];
  return [...load.wrong, ...doubled, ...cluster.errors, ...watched, ...slow, ...missed];
}

/** Returns what is wrong with the use of memory and disk. */
async function strikeAndWatch(soak: Soak, minutes: number): Promise<string[]> {
  const { cluster, client, load, random } = soak;
  const began = performance.now();
  const passed = () => (performance.now() - began) / 60_000;
  const counts = new Map<string, number>();
  const samples: Sample[] = [];
  const next = faultsInTurns(random);
  for (let printed = 0; passed() < minutes && load.wrong.length === 0;) {
    const name = next();
    await sleep(random.between(500, 5_000));
    checkAllLive(cluster);
    const sample = await sampleOf(cluster, workers, (await client.status()).journal.bytes);
    const [oldest] = (await client.jobs({ sort: "created", limit: 1 })).items;
    if (oldest && oldest.number > 1) samples.push(sample);
    if (passed() >= printed) {
      printed++;
      const jobs = `${load.audited} jobs, and the archive begins at job ${oldest?.number ?? 1}`;
      console.log(`${passed().toFixed(1)} min: ${jobs}\n${describeSample(sample)}`);
    }
    const struck = performance.now();
    await faults[name]?.(soak);
    counts.set(name, (counts.get(name) ?? 0) + 1);
    // A task that loses three workers fails as poison (W9). Wait, so that no task meets a second fault.
    await load.passed();
    const seconds = Math.round((performance.now() - struck) / 1_000);
    if (seconds > 10) console.log(`${name}: the audit needed ${seconds} s to get past it`);
  }
  console.log(`faults: ${[...counts].map(([name, count]) => `${count} × ${name}`).join(", ")}`);
  if (minutes < judgedMinutes)
    console.log(`Growth is judged only from ${judgedMinutes} minutes on.`);
  if (minutes < judgedMinutes || load.wrong.length > 0) return [];
  if (samples.length < samplesLeast) return ["retention began too late to judge the growth"];
  return [...growthOf(samples), ...(await overfullHistories(cluster))];
}

/** At a low rate the history may still be filling at the end. So it need not be flat, but must keep its limit. */
async function overfullHistories({ masters }: ProcessCluster): Promise<string[]> {
  const wrong: string[] = [];
  for (const { id, own } of masters) {
    const { files, "MiB on disk": mib } = await ofFolder(join(own, "history"));
    const what = `the history of ${id} has ${Math.round(mib)} MiB in ${files} files`;
    console.log(what);
    if (mib > 1.5 * historyMiB) wrong.push(`${what}, and its limit is ${historyMiB} MiB`);
  }
  return wrong;
}

const options = {
  minutes: { type: "string", default: "20" },
  seed: { type: "string", default: "1" },
  rate: { type: "string" },
} as const;
const { values } = parseArgs({ options });
const minutes = Number(values.minutes);
if (!(minutes > 0) || !(Number(values.rate ?? 1) >= 1)) {
  throw new Error("--minutes takes a number above 0, and --rate one from 1 on.");
}
const rate = Math.ceil(Number(values.rate ?? (await fullRate(Math.min(15, 4 * minutes))) / 2));
console.log(`sending ${rate} jobs a second${values.rate ? "" : ", which is half the full rate"}`);
const wrong = await soak(minutes, rate, new Random(values.seed));
for (const sentence of wrong) console.log(`✖ ${sentence}`);
console.log(wrong.length === 0 ? "✔ nothing lost, nothing twice" : `✖ ${wrong.length} wrong`);
// After a failure, calls of the load may still be waiting.
process.exit(wrong.length === 0 ? 0 : 1);
