// What today's client, producer and CLI make of the real master of each release.

import { spawn } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { expect, onTestFinished, test, vi } from "vitest";
import { run } from "../../src/cli/fakes.fixture.ts";
import { createClient } from "../../src/client/index.ts";
import { createProducer } from "../../src/producer/index.ts";
import { installRelease, previousRelease, releases, type Release } from "./releases.ts";

async function masterOf(release: Release) {
  const installed = installRelease(release);
  const data = join(installed.project, "data");
  const args = [installed.cli, "master", "--data", data, "--port", "0", "--json"];
  const child = spawn(process.execPath, args, { stdio: ["ignore", "pipe", "ignore"] });
  const exited = once(child, "exit");
  onTestFinished(async () => {
    child.kill("SIGKILL");
    await exited;
    installed[Symbol.dispose]();
  });
  const [line] = await once(createInterface(child.stdout), "line");
  const { url }: { url: string } = JSON.parse(line);
  return { url, token: readFileSync(join(data, "token"), "utf8").trim() };
}

function spyOnRequests(): () => string[] {
  const spy = vi.spyOn(globalThis, "fetch");
  onTestFinished(() => spy.mockRestore());
  return () => spy.mock.calls.map(([url]) => new URL(new Request(url).url).pathname);
}

test.for(releases.slice(0, -1))(
  "a master of %s is refused with the step to take",
  async (release) => {
    const { url, token } = await masterOf(release);
    const message = `The master at ${url} runs Skein ${release}, but this client needs ${previousRelease} or later.`;
    const refusal = {
      code: "not_yet",
      message,
      hint: expect.stringContaining("Upgrade the masters"),
    };
    const sent = spyOnRequests();

    const client = createClient({ masters: [url], token });
    await expect(client.jobs({})).rejects.toMatchObject(refusal);
    await expect(client.setQueue("mail", { paused: true })).rejects.toMatchObject(refusal);
    expect(sent()).toEqual(["/v1/jobs", "/v1/version", "/v1/version"]);
    expect(await client.version()).toMatchObject({ version: release });

    const change = createClient({ masters: [url], token }).setQueue("mail", { paused: true });
    await expect(change).rejects.toThrow(`${message} The request may have taken effect.`);
    await expect(createProducer({ url, token }).enqueue("mail")).rejects.toThrow(message);

    const env = { SKEIN_URL: url, SKEIN_TOKEN: token };
    for (const line of ["status", "status --at 1s", "job list", "events -f"]) {
      const stderr = expect.stringContaining(`runs Skein ${release}`);
      expect(await run(line, { env }), line).toMatchObject({ code: 5, stdout: "", stderr });
    }
    const stdout = expect.stringContaining(release);
    expect(await run("version", { env })).toMatchObject({ code: 0, stdout });
  },
);

test("a master of the previous release is asked for its version once", async () => {
  const { url, token } = await masterOf(previousRelease);
  const sent = spyOnRequests();
  const client = createClient({ masters: [url], token });
  await Promise.all([client.setQueue("mail", { paused: true }), client.jobs({})]);
  expect(await createProducer({ url, token }).queue("mail").settings()).toMatchObject({
    paused: true,
  });
  await client.status();
  // The producer has asked too.
  expect(sent().filter((path) => path === "/v1/version")).toHaveLength(2);
});
