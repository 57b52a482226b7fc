// The entry points for applications, in ES modules that esbuild has bundled.

import { join } from "node:path";
import { build } from "esbuild";
import { expect, test } from "vitest";
import { installSkein } from "../../tools/frameworks.ts";
import { firstJob } from "./first-job.ts";
import { Project } from "./project.ts";

const everyEntry = `import { connect, defineTask } from "skein";
import { createClient } from "skein/client";
import { createProducer } from "skein/producer";
import { createWorker } from "skein/worker";

const { SKEIN_URL: url, SKEIN_TOKEN: token } = process.env;
export const child = defineTask({ name: "child", run: (n) => 2 * n });
const parent = defineTask({ name: "parent", run: (n, ctx) => ctx.invoke("call", child, n) });
const worker = createWorker({ app: "web" }).handle(parent).handle(child);
await worker.start();
const [producer, skein] = [createProducer(), await connect()];
await producer.enqueue("parent", 1, { id: "a" });
await createProducer({ skein }).enqueue("parent", 2, { id: "b" });
await createClient({ masters: [url], token }).enqueue({ jobs: [{ task: "parent", id: "c", input: 3 }] });
for (const [jobs, id] of [[producer, "a"], [createProducer({ skein }), "b"], [worker.jobs, "c"]])
  console.log(await jobs.job("parent", id).result());
await skein.run(child, 4).catch(({ message }) => console.log(message));
await Promise.all([worker.close(), skein.close()]);
`;

test.for([false, true])(
  "every entry point runs a job from a bundle (minified: %s)",
  async (minify) => {
    await using project = await Project.empty();
    await installSkein(project.dir);
    const bundle = async (contents: string, file: string) => {
      const [stdin, outfile] = [{ contents, resolveDir: project.dir }, join(project.dir, file)];
      const { warnings } = await build({
        stdin,
        outfile,
        minify,
        bundle: true,
        platform: "node",
        format: "esm",
      });
      expect(warnings).toEqual([]);
    };
    await bundle(firstJob, "out/first.mjs");
    expect(await project.run("node out/first.mjs")).toMatchObject({ stdout: "42\n", stderr: "" });

    // Without `data`, a bundle needs no node_modules.
    await bundle(everyEntry, "../alone.mjs");
    const { url, token } = JSON.parse(
      (await project.run("skein token create web --role app --json")).stdout,
    );
    const { stdout } = await project.run("node ../alone.mjs", {
      SKEIN_URL: url,
      SKEIN_TOKEN: token,
    });
    expect(stdout).toBe("2\n4\n6\nA bundled copy of Skein cannot submit a task's code.\n");
  },
);
