import { expect, test } from "vitest";
import { createClient } from "./create-client.ts";
import type { TransportRequest } from "./transport.ts";

/** Returns the last request of a call, to which no master responds. */
async function requestOf(call: (client: ReturnType<typeof createClient>) => Promise<unknown>) {
  let sent: TransportRequest | undefined;
  const transport = (request: TransportRequest) => {
    sent = request;
    return Promise.reject(new Error("no master here"));
  };
  const client = createClient({ masters: ["http://m"], clientId: "c", retryMs: 0, transport });
  await expect(call(client)).rejects.toMatchObject({ code: "unreachable" });
  const { method, url, body, headers } = sent ?? {};
  return { line: `${method} ${url}`, body, key: headers?.["idempotency-key"] };
}

test("a read takes the parameters of its path, and then its query", async () => {
  expect(await requestOf((client) => client.tasks("a/b", { limit: 2, inputs: "true" }))).toEqual({
    line: "GET http://m/v1/jobs/a%2Fb/tasks?limit=2&inputs=true",
  });
});

test("a change sends an empty body by default, with a random key", async () => {
  expect(await requestOf((client) => client.cancelTask("4f2a", 7))).toEqual({
    line: "POST http://m/v1/jobs/4f2a/tasks/7/cancel",
    body: "{}",
    key: expect.stringMatching(/^skein:[0-9a-f]{32}:/),
  });
});

test("the endpoint decides whether a change waits, and which key it has", async () => {
  expect(await requestOf((client) => client.removeService("web", { waitMs: 50 }))).toEqual({
    line: "DELETE http://m/v1/services/web?wait=50",
    key: "skein:c:1",
  });
  expect((await requestOf((client) => client.close("4f2a"))).key).toBeUndefined();
});

test("an option that the route would ignore is refused", async () => {
  const client = createClient({ masters: ["http://m"] });
  const invalid = { code: "invalid" };
  await expect(client.workers(Object({ limt: 1 }))).rejects.toMatchObject(invalid);
  await expect(client.hooks(Object({ waitMs: 1 }))).rejects.toMatchObject(invalid);
});
