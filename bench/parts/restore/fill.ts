/** Fills a database with finished jobs, and kills its master when a new one has much to replay. */
import type { Checkpoint } from "../../../src/master/storage/checkpoints/manifest.ts";
import { spanBytesAfter } from "../../../src/master/storage/checkpoints/span.ts";
import { until } from "../../../test/processes/tools.ts";
import type { Postgres } from "../../../test/tools/postgres.ts";
import { boundMs, startService } from "./service.ts";

/** A span holds more jobs than this, if each has its own batch. */
const loneJobsMin = 50_000;

/**
 * Runs jobs in bulk up to a checkpoint. Then enqueues jobs one at a time, because those replay most slowly, and kills
 * the master during its next checkpoint. Returns the number of jobs.
 */
export async function fillUntilDue(postgres: Postgres, jobsMin: number): Promise<number> {
  await using open = new AsyncDisposableStack();
  open.defer(async () => {
    await postgres.query("alter table if exists skein.checkpoints drop constraint if exists held");
  });
  const service = await startService(open, postgres);
  const isDue = async () => (await journalTail(postgres)).isDue;
  let sent = 0;
  while (sent < jobsMin - loneJobsMin) sent = await service.send(sent);
  await until(async () => !(await isDue()), boundMs);
  while (!(await isDue())) sent = await service.send(sent);
  await until(async () => !(await isDue()), boundMs);
  // A small checkpoint could otherwise be stored before the kill.
  await postgres.query("alter table skein.checkpoints add constraint held check (false) not valid");
  while (sent < jobsMin || !(await isDue())) {
    for (let i = 0; i < 500; i++) sent = await service.send(sent, 1);
  }
  if ((await service.succeeded()) !== sent) throw new Error("some jobs did not succeed");
  return sent;
}

/** At full speed, the journal grows by more than a span while the leader creates a checkpoint. */
export async function fillAtFullSpeed(postgres: Postgres, jobsMin: number): Promise<number> {
  await using open = new AsyncDisposableStack();
  const service = await startService(open, postgres);
  let sent = 0;
  while (sent < jobsMin) sent = await service.send(sent);
  if ((await service.succeeded()) !== sent) throw new Error("some jobs did not succeed");
  return sent;
}

/** The newest checkpoint, and the journal after it. */
export async function journalTail(postgres: Postgres) {
  const [text] = await postgres.query("select manifest from skein.checkpoints order by index desc");
  const checkpoint: Checkpoint | undefined = text === undefined ? undefined : JSON.parse(text);
  const [sum = 0] = await postgres.query(
    `select sum(length(bytes)) from skein.batches where index > ${checkpoint?.index ?? 0}`,
  );
  const bytes = Number(sum);
  return { checkpoint, bytes, isDue: bytes >= spanBytesAfter(checkpoint) };
}
