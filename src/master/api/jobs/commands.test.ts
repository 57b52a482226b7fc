// How the API shows the commands that jobs run.

import { createHash } from "node:crypto";
import { afterEach, beforeEach, describe, expect, test } from "vitest";
import { ApiWorld } from "../api-world.fixture.ts";

let world: ApiWorld;
beforeEach(async () => {
  world = await ApiWorld.open();
});
afterEach(async () => {
  await world[Symbol.asyncDispose]();
});

const argv = ["sh", "-c", "echo {}; sleep 0.1", "a b"];
const code = { kind: "command", argv, env: { TOKEN: "secret" } };

describe("the command of a job", () => {
  test("is told with the job, in lists and by its tasks, before and after it has left the state", async () => {
    const worker = await world.register();
    const job = await world.submit(["x'y", "z"], {}, { task: "sh", code });
    const check = async () => {
      const one = await world.get(`/v1/jobs/${job}`);
      const command = "sh -c 'echo {}; sleep 0.1' 'a b'";
      expect(one.json).toMatchObject({ command, argv, env: ["TOKEN"] });
      expect(one.text).not.toContain("secret");
      const list = await world.get("/v1/jobs");
      expect(list.json["items"]).toMatchObject([{ id: job, command }]);
      const ran = `sh -c 'echo x'\\''y; sleep 0.1' 'a b'`;
      expect((await world.get(`/v1/jobs/${job}/tasks/0`)).json).toMatchObject({ command: ran });
      expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).json).toMatchObject({ command: ran });
    };
    await check();
    await world.work(worker, job);
    world.retire(job);
    await check();
  });

  test("is nothing that a function has", async () => {
    const bytes = Buffer.from("export {}");
    const bundle = createHash("sha256").update(bytes).digest("hex");
    const type = "application/octet-stream";
    await world.call("PUT", `/v1/payloads/${bundle}`, { body: "export {}", type });
    const job = await world.submit([1], {}, { task: "f", code: { kind: "function", bundle } });
    const { json } = await world.get(`/v1/jobs/${job}`);
    expect(json).not.toHaveProperty("command");
    expect(json).not.toHaveProperty("argv");
  });
});

describe("the files of a command", () => {
  const file = { hash: createHash("sha256").update("x").digest("hex"), size: 1, name: "a" };

  test("are kept with the job, which waits for a worker that knows them", async () => {
    await world.register();
    const type = "application/octet-stream";
    await world.call("PUT", `/v1/payloads/${file.hash}`, { body: "x", type });
    const job = await world.submit([null], {}, { code: { ...code, files: [file] } });
    expect(world.master.loop.peek((state) => state.payloads.get(file.hash)?.uses)).toBe(1);
    expect((await world.get(`/v1/jobs/${job}/tasks/0/why`)).text).toContain(
      "does not support this job",
    );
  });

  test.each([
    ["payload_missing", { files: [file] }, [null]],
    ["a relative path", { files: [{ ...file, name: "../a" }] }, [null]],
    ["at most 256 items", { files: Array(257).fill(file) }, [null]],
    ["both files and a cwd", { files: [file], cwd: "/" }, [null]],
    ["with its first input", { files: [file] }, []],
  ])("are refused with: %s", async (text, more, inputs) => {
    const submitting = world.submit(inputs, { open: true }, { code: { ...code, ...more } });
    await expect(submitting).rejects.toThrow(text);
  });
});
