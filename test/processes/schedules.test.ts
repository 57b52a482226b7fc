import { randomBytes } from "node:crypto";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { ProcessCluster, until } from "./process-cluster.ts";
import { measure } from "./schedule-tasks.ts";

async function skeinAt({ urls, token }: ProcessCluster, ...args: string[]): Promise<Said> {
  const said = new Said(args, { SKEIN_URL: urls.join(","), SKEIN_TOKEN: token });
  expect(await said.ended(), said.stderr).toBe(0);
  return said;
}

test("schedules outlast their leader, and a restored copy has them paused, with their code and files", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, masters: 2 });
  await using skein = await cluster.connect();
  const { client } = skein;
  const file = join(cluster.dir, "large.bin");
  writeFileSync(file, randomBytes(200_000));
  const script = "echo $SKEIN_SCHEDULED $(wc -c < large.bin)";
  const often = ["--every", "1s", "--overlap", "allow", "--", "sh", "-c", "echo $SKEIN_SCHEDULED"];
  await skeinAt(cluster, "schedule", "set", "tick", ...often);
  await skeinAt(
    cluster,
    "schedule",
    "set",
    "file",
    "--every",
    "1d",
    "--in",
    file,
    "--",
    "sh",
    "-c",
    script,
  );
  const yearly = () => skein.schedule("yearly", { every: "365d" }, measure, "x".repeat(100_000));
  expect([(await yearly()).changed, (await yearly()).changed]).toEqual([true, false]);
  const bare = skein.schedule("bare", "30 2 * * *" as never, measure, "x");
  await expect(bare).rejects.toThrow("In schedule(), the second argument must be an object.");

  const pair = ["pair", "--every", "365d", "--gang", "2", "--needs", "cpu=0.1"];
  await skeinAt(cluster, "schedule", "set", ...pair, "--", "sh", "-c", "echo $RANK/$WORLD_SIZE");
  const gang = skein.job((await client.runSchedule("pair", {})).id);
  expect(await gang.results()).toMatchObject([{ stdout: "0/2\n" }, { stdout: "1/2\n" }]);
  await client.removeSchedule("pair");

  const ticks = async () =>
    (await client.jobs({ filter: "label.schedule=tick", limit: 1_000 })).items;
  await until(async () => (await ticks()).length > 0);
  await (await cluster.leader()).kill();
  await cluster.leader();
  const before = (await ticks()).length;
  await until(async () => (await ticks()).length > before);
  await client.pauseSchedule("tick", { paused: true, reason: "enough" });
  const jobs = await ticks();
  expect(new Set(jobs.map(({ labels }) => labels["scheduled"])).size).toBe(jobs.length);
  const { id = "", labels = {} } = jobs.at(-1) ?? {};
  expect(await skein.job(id).results()).toMatchObject([{ stdout: `${labels["scheduled"]}\n` }]);

  const [backup, dir] = [join(cluster.dir, "backup"), join(cluster.dir, "restored")];
  await skeinAt(cluster, "backup", backup);
  const restored = await skeinAt(cluster, "restore", backup, "--data", dir);
  expect(restored.stderr).toContain("schedules and hooks are held back");
  await using copy = await ProcessCluster.start({ workers: 1, dir });
  await using again = await copy.connect();
  const schedules = async () => (await again.client.schedules()).items;
  expect((await schedules()).filter((one) => one.stopped)).toHaveLength(2);
  await skeinAt(copy, "journal", "acknowledge");
  expect((await schedules()).filter((one) => one.paused || one.stopped)).toMatchObject([
    { name: "tick" },
  ]);
  const resultOf = async (schedule: string) => {
    const run = await again.client.runSchedule(schedule, { scheduled: "2027-01-01T00:00:00Z" });
    return again.job(run.id).results();
  };
  expect(await resultOf("yearly")).toEqual([100_000]);
  expect(await resultOf("file")).toMatchObject([{ stdout: "2027-01-01T00:00:00.000Z 200000\n" }]);
});
