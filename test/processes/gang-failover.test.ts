import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { ProcessCluster } from "./process-cluster.ts";

/** Rank 0 ends at once, and the others when the file exists. */
const script = `until [ "$RANK" = 0 ] || [ -e "$0" ]; do sleep 0.1; done; echo "$RANK $MASTER_PORT"`;

test("a round outlives its leader, with the results of the members that had ended (P3, R5)", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, cpus: 2 });
  await using skein = await cluster.connect();
  const { client } = skein;
  const go = join(cluster.dir, "go");
  const code = { kind: "command" as const, argv: ["sh", "-c", script, go] };
  const { id } = await client.submit({ spec: { task: "sh", code, gang: true }, inputs: [0, 1, 2] });
  await expect.poll(() => client.job(id)).toMatchObject({ counts: { waiting: 1, assigned: 2 } });

  await cluster.killMaster();
  await writeFile(go, "");
  await cluster.startMaster();

  const results = (await skein.job(id).results()) as { readonly stdout: string }[];
  const [, port] = results[0]?.stdout.split(" ") ?? [];
  expect(results.map(({ stdout }) => stdout)).toEqual([0, 1, 2].map((rank) => `${rank} ${port}`));
  expect(await client.job(id)).toMatchObject({ attempts: 3, gang: { size: 3, round: 1 } });
});
