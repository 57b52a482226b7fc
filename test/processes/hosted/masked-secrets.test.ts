// What a hosted worker stores when a task's errors, logs and values hold a secret of the environment.

import { afterEach, expect, test, vi } from "vitest";
import { defineTask } from "../../../src/sdk/index.ts";
import { startHosted } from "../../values/hosted.ts";

afterEach(() => void vi.unstubAllEnvs());

const secret = "invented-0123456789";
const fail = async (): Promise<never> => {
  throw Object.assign(new Error(`GET /?key=${secret}`), { url: `/?key=${secret}` });
};

const failing = defineTask({
  name: "failing",
  retry: { attempts: 1 },
  async run(_: null, ctx) {
    vi.stubEnv("SHOP_API_KEY", secret);
    await ctx.step("settled", () => Promise.allSettled([fail()]));
    await ctx.step("caught", fail).catch((error: unknown) => ctx.log.warn(secret, { error }));
    await fail();
  },
  undo: fail,
});

const returning = defineTask({
  name: "returning",
  run: (_: null, ctx) => ctx.step("login", () => ({ secret })),
});

test("errors and logs are masked, and a value with a secret is kept with a warning", async () => {
  await using cluster = await startHosted([failing, returning]);
  const { skein, worker, url, token } = cluster;
  const read = async (path: string) => {
    const response = await fetch(`${url}/v1/${path}`, {
      headers: { authorization: `Bearer ${token}` },
    });
    expect(response.status).toBe(200);
    return response.text();
  };
  const ended = new Set<string>();
  worker.on("failed", ({ jobId }) => void ended.add(jobId));
  const { jobId } = await worker.jobs.enqueue("failing", null);
  await expect.poll(() => ended.size, { timeout: 60_000 }).toBe(2);
  const paths = [...ended].map((id) => `jobs/${id}/tasks/0`);
  for (const id of ended) await expect(skein.job(id).results()).rejects.toThrow("key=***");
  for (const path of [...paths, `jobs/${jobId}/steps`, `jobs/${jobId}/tasks/0/logs`]) {
    const text = await read(path);
    expect(text).toContain("key=***");
    expect(text).not.toMatch(/invented|contains the secret/);
  }

  const kept = await worker.jobs.enqueue("returning", null);
  expect(await worker.jobs.job("returning", kept.id).result()).toEqual({ secret });
  expect(await read(`jobs/${kept.jobId}/tasks/0/logs`)).toMatch(
    /step "login" contains the secret in SHOP_API_KEY.*result contains the secret/s,
  );
});
