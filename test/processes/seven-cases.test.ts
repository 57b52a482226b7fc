// The commands of docs/services.md and its reference page, typed as they stand there, with the real frameworks.
// The Next.js app is in test/operations/long-next.test.ts.

import { readFile } from "node:fs/promises";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { hasUvicorn, installApp } from "../tools/frameworks.ts";
import { Terminal } from "../tools/terminal.ts";

const read = (page: string) => readFile(new URL(`../../docs/${page}`, import.meta.url), "utf8");
const manual = (await read("services.md")) + (await read("reference/services.md"));
const terminal = await Terminal.open();
afterAll(() => terminal[Symbol.asyncDispose]());
const installed = await installApp(terminal, "servers");
const up = await terminal.up();
const withNpm = test.skipIf(!installed);

/** The cases run in this order, and those of the shop build on each other. */
const shop = { url: "", line: shown("skein serve --name shop --route / --dir . -- npm start") };

function shown(line: string): string {
  expect(manual).toContain(line);
  return line;
}

async function textAt(url: string): Promise<string> {
  return (await fetch(url)).text();
}

/** Runs `work` while a client asks the shop without a pause, and returns every status that it got. */
async function statusesDuring(work: () => Promise<void>): Promise<readonly number[]> {
  const statuses = new Set<number>();
  let isOver = false;
  const asking = async () => {
    while (!isOver) {
      const response = await fetch(shop.url);
      await response.arrayBuffer();
      statuses.add(response.status);
      await new Promise((resolve) => setTimeout(resolve, 10));
    }
  };
  await Promise.all([asking(), work().finally(() => (isOver = true))]);
  return [...statuses];
}

withNpm("an Express app is served from its folder (needs the npm registry)", async () => {
  shop.url = await terminal.serve(shop.line);
  expect(await textAt(shop.url)).toBe("welcome");
  const headers = { "content-type": "application/json" };
  const order = await fetch(`${shop.url}orders`, { method: "POST", headers, body: '{"geese":2}' });
  expect([order.status, await order.json()]).toEqual([201, { ordered: { geese: 2 } }]);
  expect(order.headers.getSetCookie()).toEqual(["a=1; Path=/", "b=2; Path=/"]);
  // The data directory is in the folder, and it has changed since.
  expect((await terminal.ok(shop.line)).stderr).toContain("No changes. shop v1 is ready");
});

withNpm(
  "CI deploys with a URL and a token, and a bad version fails the build (needs the npm registry)",
  async () => {
    const { token } = JSON.parse(
      (await terminal.ok("skein token create ci --role operator --json")).stdout,
    );
    const ci = { SKEIN_URL: up.url, SKEIN_TOKEN: token, SKEIN_DATA: join(terminal.home, "none") };
    const statuses = await statusesDuring(async () => {
      await terminal.write("greeting.txt", "hello again");
      expect((await terminal.ok(shop.line, ci)).stderr).toContain("shop v2 is ready");
      await expect.poll(() => textAt(shop.url)).toBe("hello again");

      await terminal.write("greeting.txt", "");
      const bad = await terminal.type(shop.line, ci);
      expect(bad.code).toBe(1);
      expect(bad.stderr).toMatch(/shop v3 did not start: it ended 3 times.* v2 is still running/s);
      expect(bad.stderr).toContain("skein logs shop --version 3");
      const { stderr } = await terminal.ok("skein logs shop --version 3", ci);
      expect(stderr).toContain("greeting.txt is empty");
      expect(await textAt(shop.url)).toBe("hello again");
    });
    expect(statuses).toEqual([200]);
    expect((await terminal.type(shop.line, { ...ci, SKEIN_TOKEN: "wrong" })).code).toBe(4);
  },
);

withNpm(
  "a rollback brings the old files back, and no request fails (needs the npm registry)",
  async () => {
    const line = shown("skein service rollback web").replace("web", "shop");
    const statuses = await statusesDuring(async () => {
      expect((await terminal.ok(line)).stderr).toContain("shop v1 is ready");
      await expect.poll(() => textAt(shop.url)).toBe("welcome");
    });
    expect(statuses).toEqual([200]);
  },
);

test.skipIf(!hasUvicorn())(
  "a Python server runs with uvicorn (needs uvicorn on PATH)",
  async () => {
    await terminal.ok(shown("skein serve --name ml --dir . --bash 'uvicorn app:api --port $PORT'"));
    expect((await terminal.ok("skein call ml /guess goose")).stdout).toBe("POST /guess goose");
  },
);

withNpm(
  "the clients of a socket.io chat come back after a deploy (needs the npm registry)",
  async () => {
    const line = "skein serve --name chat --route /socket.io --dir . -- node chat.js";
    const { origin } = new URL(await terminal.serve(shown(line)));
    const people = terminal.start(`node chat-client.js ${origin}`);
    await people.prints(/v1: hello/);
    await terminal.ok("skein service restart chat");
    await people.prints(/v2: hello/);
    people.child.kill();
  },
);

withNpm(
  "a Hono app is served as a module, with a secret and a stream (needs the npm registry)",
  async () => {
    const url = await terminal.serve("skein serve ./notes.js --route /notes --env OWNER", {
      OWNER: "Ana",
    });
    expect(await (await fetch(`${url}/7`)).json()).toEqual({ id: "7", owner: "Ana" });
    const changes = (await fetch(`${url}/7/changes`)).body?.getReader();
    expect(new TextDecoder().decode((await changes?.read())?.value)).toBe("data: first\n\n");
    await changes?.cancel();
    const { stdout } = await terminal.ok("skein service get notes --json");
    expect(stdout).toContain("OWNER");
    expect(stdout).not.toContain("Ana");
  },
);

/** Like a real model, it cannot be loaded while another process has the GPU. */
const model = (answer: string) => `
  import { createServer } from "node:net";
  import { defineTask } from "skein";
  export const guess = defineTask({
    name: "guess",
    setup: async () => {
      const gpu = createServer().on("error", () => console.log("the GPU is taken"));
      await new Promise((resolve) => gpu.listen(${JSON.stringify(`\0${terminal.home}/gpu`)}, resolve));
      await new Promise((resolve) => setTimeout(resolve, 2_000));
      return { busy: 0 };
    },
    run: async (picture: string, { setup }) => {
      const others = setup.busy++;
      await new Promise((resolve) => setTimeout(resolve, 300));
      setup.busy--;
      return [picture, "${answer}", others];
    },
  });`;

test("a model that loads slowly has the only GPU, and one call at a time", async () => {
  const data = join(terminal.project, ".skein");
  terminal.start(`skein worker --data ${data} --id gpu-1 --memory 20GiB --amount gpu=1`);
  const line = shown(
    "skein serve ./model.ts --concurrency 1 --start 3m --stop-first --needs gpu=1 memory=16GiB",
  );
  await terminal.write("model.ts", model("goose"));
  expect((await terminal.ok(line)).stderr).toContain("model v1 is ready: skein call guess INPUT");
  const calls = ["a", "b", "c"].map((picture) => terminal.ok(`skein call guess ${picture}`));
  const answers = (await Promise.all(calls)).map(({ stdout }) => JSON.parse(stdout));
  expect(answers).toEqual(["a", "b", "c"].map((picture) => [picture, "goose", 0]));

  await terminal.write("model.ts", model("swan"));
  await terminal.ok(line);
  expect((await terminal.ok("skein call guess d")).stdout).toBe('["d","swan",0]\n');
  const { replicaList } = JSON.parse((await terminal.ok("skein service get model --json")).stdout);
  expect(replicaList).toMatchObject([{ version: 2, worker: "gpu-1", attempt: 1 }]);
});
