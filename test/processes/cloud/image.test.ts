// Builds deploy/docker/Dockerfile from this checkout, and runs the image. Only its base image is a stand-in.

import { chmodSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { root } from "../../suites/projects.ts";
import { Buildah, hasBuildah } from "../../tools/buildah.ts";
import { mayNetwork, Network } from "../../tools/hosts.ts";
import { hasPostgres, Postgres } from "../../tools/postgres.ts";

const dockerfile = join(root, "deploy/docker/Dockerfile");
const image = "localhost/skein";
const patient = { timeout: 60_000 };

describe.skipIf(!mayNetwork || !hasPostgres() || !hasBuildah())("the container image", () => {
  let buildah: Buildah;
  let network: Network;

  beforeAll(async () => {
    buildah = new Buildah();
    network = await Network.make();
    const [, major, suite = ""] = /=node:(\d+)-(\w+)/.exec(readFileSync(dockerfile, "utf8")) ?? [];
    expect(process.versions.node.split(".")[0], "the Node of the stand-in").toBe(major);
    const base = await buildah.createNodeImage(suite);
    await buildah.build(`--build-arg=NODE=${base}`, "--tag", image, "--file", dockerfile, root);
  }, 900_000);

  afterAll(async () => {
    await network?.[Symbol.asyncDispose]();
    await buildah?.[Symbol.asyncDispose]();
  });

  async function start(flags: string[], ...command: string[]) {
    return buildah.start(await network.add(`box-${network.hosts.length}`), image, flags, command);
  }

  test("runs a command on a local cluster, without root", async () => {
    const script = `skein up > /dev/null & until skein status > /dev/null; do sleep 0.2; done
      skein run -- id; kill $!; wait $!`;
    await using container = await start([], "sh", "-c", script);
    expect(await container.exited, container.output).toBe(0);
    expect(container.output).toContain("uid=1000");
  });

  test("keeps a job through the replacement of its master, with only DATABASE_URL", async () => {
    await using postgres = await Postgres.start();
    // The image's user must reach the server's socket.
    chmodSync(postgres.folder, 0o755);
    const server = join(postgres.folder, "server.mjs");
    writeFileSync(server, serverSource);
    const flags = [
      `--volume=${postgres.folder}:${postgres.folder}`,
      `--volume=${server}:/opt/skein/lib/server.mjs`,
      `--env=DATABASE_URL=${postgres.url}`,
    ];
    await using app = await start(flags, "node", "/opt/skein/lib/server.mjs");
    await using first = await start(flags, "skein", "master", "--database");
    await expect.poll(() => app.output, patient).toContain("charged");
    first.signal("SIGTERM");
    expect(await first.exited, first.output).toBe(0);

    await using _second = await start(flags, "skein", "master", "--database");
    app.signal("SIGUSR2");
    await expect.poll(() => app.output, patient).toContain("shipped");
    expect(app.output.match(/charged/g)).toHaveLength(1);
    await using list = await start(flags, "skein", "job", "list", "--database");
    expect(await list.exited, list.output).toBe(0);
    expect(list.output).toContain("order");
  });
});

const serverSource = `import { createWorker, defineTask } from "skein/worker";
const approved = new Promise((resolve) => process.once("SIGUSR2", resolve));
const order = defineTask({
  name: "order",
  run: async (_, ctx) => {
    await ctx.step("charge", () => process.stdout.write("charged\\n"));
    await ctx.step("approve", () => approved);
    return "shipped";
  },
});
const worker = createWorker({ app: "shop", database: process.env.DATABASE_URL }).handle(order);
await worker.start();
const { id } = await worker.jobs.enqueue("order", null);
console.log(await worker.jobs.job("order", id).result());`;
