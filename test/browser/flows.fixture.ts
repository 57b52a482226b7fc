// A flow that is stuck: its parent sleeps, one child has succeeded, and tasks of the other one ask.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { until } from "../processes/process-cluster.ts";
import type { Dashboard } from "./dashboard.fixture.ts";

export interface StuckFlow {
  readonly parent: string;
  /** It has 12 tasks, of which 3, 7 and 11 ask. */
  readonly asking: string;
  /** Lets those tasks succeed from now on. */
  readonly mend: () => void;
}

const command = (script: string) => ({ kind: "command" as const, argv: ["sh", "-c", script] });

/** The parent submits as any program could: with the pass in its environment. */
const submitter = `
  for (const body of process.argv.slice(1)) {
    const headers = { authorization: "Bearer " + process.env.SKEIN_TOKEN, "content-type": "application/json" };
    await fetch(process.env.SKEIN_URL + "/v1/jobs?wait=300000", { method: "POST", headers, body });
  }`;

export async function openStuckFlow({ client, cluster }: Dashboard): Promise<StuckFlow> {
  const mended = join(cluster.dir, "mended");
  const upload = `[ $((SKEIN_TASK % 4)) != 3 ] || [ -e ${mended} ] || { echo 'bucket <b>films</b> is full' >&2; exit 1; }`;
  const inputs = Array.from({ length: 12 }, (_, n) => n);
  const bodies = [
    { spec: { task: "encode", code: command("true") }, inputs: [0] },
    { spec: { task: "upload", code: command(upload), onFailure: "ask" }, inputs },
  ].map((body) => JSON.stringify(body));
  const argv = [process.execPath, "--input-type=module", "-e", submitter, ...bodies];
  const spec = { task: "release", code: { kind: "command" as const, argv }, unique: "film/main" };
  const { id: parent } = await client.submit({ spec, inputs: [0] });
  let asking = "";
  await until(async () => {
    const [job] = (await client.jobs({ filter: `parent:${parent} asks:true` })).items;
    asking = job?.id ?? "";
    return job?.asks?.tasks === 3 && job.counts.succeeded === 9;
  });
  return { parent, asking, mend: () => writeFileSync(mended, "") };
}
