// `skein up` with services: its gateway, Ctrl-C and the next start, and the programs of docs/services.md.

import { readFile } from "node:fs/promises";
import { createServer, type AddressInfo } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { connect } from "../../src/sdk/index.ts";
import { programsIn, projectOf } from "../tools/document-programs.ts";
import { Terminal } from "../tools/terminal.ts";
import { describeProcess, processesIn, until } from "./tools.ts";

/** It answers with its arguments and its files. */
const server = `
  const body = JSON.stringify({ args: process.argv.slice(2), files: require("fs").readdirSync(".") });
  require("http").createServer((_, response) => response.end(body)).listen(process.env.PORT);
  console.log("this is v" + process.env.SKEIN_VERSION);`;
const serve = "skein serve --name api --route / --dir . -- node server.cjs '{}' '$PORT'";
const answer = { args: ["{}", "$PORT"], files: ["server.cjs"] };

function gatewaysIn({ home }: Terminal): number[] {
  return processesIn(home).filter((pid) => / gateway --data /.test(describeProcess(pid)));
}

function answerAt(url: string): Promise<unknown> {
  return fetch(url)
    .then((response) => response.json())
    .catch(() => undefined);
}

test("the gateway comes with the first service, and returns after a kill and after Ctrl-C", async () => {
  await using terminal = await Terminal.open();
  await terminal.write("server.cjs", server);
  const up = await terminal.up("--workers 2");
  const early = await terminal.type("skein call square 12");
  expect([early.code, gatewaysIn(terminal)]).toEqual([3, []]);

  const url = await terminal.serve(serve);
  expect(await answerAt(url)).toEqual(answer);
  const [gateway = Number.NaN] = gatewaysIn(terminal);
  process.kill(gateway, "SIGKILL");
  expect(JSON.parse((await terminal.ok("skein call api /")).stdout)).toEqual(answer);
  await up.prints(/The gateway is running again/);
  expect(await answerAt(url)).toEqual(answer);

  const logs = terminal.start("skein logs api -f");
  await logs.prints(/v1\/0 \| this is v1/);
  await terminal.ok("skein service restart api");
  await logs.prints(/v2\/0 \| this is v2/);
  logs.child.kill();
  await logs.ended;

  up.child.kill("SIGINT");
  const { code, stderr } = await up.ended;
  // A replica is not a task that is worth waiting for.
  expect([code, stderr]).toEqual([0, expect.not.stringContaining("running: waiting")]);
  await until(() => processesIn(terminal.home).length === 0);

  const again = await terminal.up("--workers 2");
  const [, next = ""] = await again.prints(/gateway ready +(\S+)/);
  await expect.poll(() => answerAt(next)).toEqual(answer);
  expect((await terminal.ok("skein service remove api")).stderr).toContain("api was removed");
  expect(processesIn(terminal.home).map(describeProcess).join()).not.toContain("server.cjs");
});

test("jobs go on while the gateway's port is taken, and the gateway starts when it is free", async () => {
  await using terminal = await Terminal.open();
  await terminal.write("server.cjs", server);
  const other = createServer().unref();
  await new Promise<void>((resolve) => other.listen(0, "127.0.0.1", resolve));
  const { port } = other.address() as AddressInfo;
  const up = await terminal.up(`--gateway-port ${port}`);
  await terminal.ok(serve.replace("--route", "--detach --route"));
  await up.prints(/--gateway-port 0/);
  expect((await terminal.ok("skein run -- echo hi")).stdout).toBe("hi\n");
  other.close();
  await up.prints(/The gateway is running again/);
  await expect.poll(() => answerAt(`http://127.0.0.1:${port}/`)).toEqual(answer);
});

test("with --listen the gateway listens too, and calls continue while the master is down", async () => {
  await using terminal = await Terminal.open();
  await terminal.write("server.cjs", server);
  const up = terminal.start("skein up --port 0 --listen 127.0.0.1 --no-restart --json");
  const { url, token, pids } = JSON.parse((await up.prints(/^\{.*\n/))[0]);
  await terminal.ok(serve);
  await using skein = await connect({ url, token, dataDir: join(terminal.project, ".skein") });
  const [gateway] = (await skein.client.gateways()).items;
  expect(gateway).toMatchObject({ url: expect.stringMatching(/^https:/), pin: expect.any(String) });
  const call = async () => (await skein.fetch("api")).json();
  expect(await call()).toEqual(answer);

  process.kill(pids.master, "SIGKILL");
  await up.prints(/The master .* exited/);
  for (let n = 0; n < 20; n++) expect(await call()).toEqual(answer);
  up.child.kill("SIGINT");
  expect((await up.ended).code).toBe(0);
  await until(() => processesIn(terminal.home).length === 0);
});

test("the programs of docs/services.md compile, and run on the cluster that connect() starts", async () => {
  const manual = await readFile(new URL("../../docs/services.md", import.meta.url), "utf8");
  await using project = await projectOf(programsIn(manual));
  expect(await project.compile()).toBe("");
  const alone = { SKEIN_URL: undefined };
  expect(await project.run("main.ts", alone)).toBe("144\n169\n200 hi from /users\n");
  expect(await project.run("square.test.ts", alone)).toContain("pass 1");
});
