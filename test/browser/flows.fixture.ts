// A flow that is stuck: its parent sleeps, one child has succeeded, and tasks of the other one are held.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../processes/process-cluster.ts";
import type { Dashboard } from "./dashboard.fixture.ts";

export interface StuckFlow {
  readonly parent: string;
  /** It has 12 tasks, of which 3, 7 and 11 are held. */
  readonly held: string;
  /** Lets those tasks succeed from now on. */
  readonly mend: () => void;
}

const command = (...argv: string[]) => ({ kind: "command" as const, argv });

/** The parent submits as any program could: with the task token in its environment. */
const releaseScript = (jobs: readonly object[]) => `
  const { SKEIN_URL, SKEIN_TOKEN } = process.env;
  const headers = { authorization: "Bearer " + SKEIN_TOKEN, "content-type": "application/json" };
  for (const job of ${JSON.stringify(jobs)}) {
    const submit = { method: "POST", headers, body: JSON.stringify({ ...job, key: job.spec.task }) };
    while ((await (await fetch(SKEIN_URL + "/v1/jobs?wait=60000", submit)).json()).ended === null);
  }`;

export async function openStuckFlow({ client, cluster }: Dashboard): Promise<StuckFlow> {
  const [mended, upload, release] = [
    join(cluster.dir, "mended"),
    join(cluster.dir, "upload.sh"),
    join(cluster.dir, "release.mjs"),
  ];
  writeFileSync(upload, `[ $((SKEIN_TASK % 4)) != 3 ] || [ -e ${mended} ]`);
  const inputs = Array.from({ length: 12 }, (_, n) => n);
  const children = [
    { spec: { task: "encode", code: command("true") }, inputs: [0] },
    { spec: { task: "upload", code: command("sh", upload), onFailure: "ask" }, inputs },
  ];
  writeFileSync(release, releaseScript(children));
  const spec = { task: "release", code: command(process.execPath, release), unique: "film/main" };
  const { id: parent } = await client.submit({ spec, inputs: [0] });
  let held = "";
  await until(async () => {
    const [job] = (await client.jobs({ filter: `parent:${parent} asks:true` })).items;
    held = job?.id ?? "";
    return job?.asks?.tasks === 3 && job.counts.succeeded === 9;
  });
  return { parent, held, mend: () => writeFileSync(mended, "") };
}
