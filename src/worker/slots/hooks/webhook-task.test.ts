import { createHmac } from "node:crypto";
import { createServer, type IncomingHttpHeaders, type ServerResponse } from "node:http";
import type { AddressInfo } from "node:net";
import { inspect } from "node:util";
import { expect, onTestFinished, test } from "vitest";
import { SkeinError } from "../../../protocol/errors.ts";
import type { JobHookEvent } from "../../../protocol/hooks/hook-event.ts";
import type { HookWorkView } from "../../../protocol/hooks/hook-routes.ts";
import { fetchHookInput } from "./hook-input.ts";
import { webhookBody } from "./webhook-body.ts";
import { callWebhook, signature } from "./webhook-task.ts";

const key = Buffer.alloc(32, 7);
const secret = `whsec_${key.toString("base64")}`;
const ctx = { signal: new AbortController().signal };

function failure(message = "card declined"): JobHookEvent {
  const job = { id: "4f2a91c0d1e2f3a4", task: "order", error: { name: "Error", message } };
  return { type: "job.failed", hook: "chat", timestamp: "2027-03-01T09:00:00.000Z", job };
}

function work(url: string | null, signedWith: string | null = secret): HookWorkView {
  const webhook = { id: "77aa00112233ffee", url, secret: signedWith, counts: { "job.failed": 1 } };
  return { events: [failure()], webhook };
}

async function receiver(answer: (response: ServerResponse) => void) {
  const calls: { headers: IncomingHttpHeaders; body: string }[] = [];
  const server = createServer((request, response) => {
    const chunks: Buffer[] = [];
    request.on("data", (chunk: Buffer) => chunks.push(chunk));
    request.on("end", () => {
      calls.push({ headers: request.headers, body: Buffer.concat(chunks).toString() });
      answer(response);
    });
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo;
  return { calls, url: `http://127.0.0.1:${port}/T0/hunter2` };
}

test("the signature is that of the example which the Standard Webhooks libraries share", () => {
  const example = ["whsec", "MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"].join("_");
  const body = '{"test": 2432232314}';
  expect(signature(example, "msg_p5jXN8AQM9LWM0D4loKWxJek", "1614265330", body)).toBe(
    "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
  );
});

test("a receiver can verify each attempt, and finds one id in all of them", async () => {
  const statuses = [503, 204];
  const { calls, url } = await receiver((one) => one.writeHead(statuses.shift() ?? 0).end());
  await expect(callWebhook(work(url), ctx)).rejects.toThrow("status 503");
  expect(await callWebhook(work(url), ctx)).toEqual({ status: 204 });
  expect(calls).toHaveLength(2);
  for (const { headers, body } of calls) {
    const signed = [headers["webhook-id"], headers["webhook-timestamp"], body].join(".");
    const expected = createHmac("sha256", key).update(signed).digest("base64");
    expect(headers["webhook-signature"]).toBe(`v1,${expected}`);
    expect(headers["webhook-id"]).toBe("msg_77aa00112233ffee");
    expect(headers["webhook-timestamp"]).toMatch(/^\d{10}$/);
    expect(JSON.parse(body)).toEqual({
      type: "job.failed",
      timestamp: "2027-03-01T09:00:00.000Z",
      text: "Job 4f2a91c0 of `order` failed: `card declined`",
      data: { hook: "chat", count: 1, counts: { "job.failed": 1 }, events: [failure()] },
    });
  }
});

test("a webhook without a secret is not signed", async () => {
  const { calls, url } = await receiver((response) => response.end());
  await callWebhook(work(url, null), ctx);
  expect(calls[0]?.headers).not.toHaveProperty("webhook-signature");
});

type Answer = (response: ServerResponse) => void;
const echo = (status: number) => (one: ServerResponse) => one.writeHead(status).end(one.req.url);

test.each<[string, Answer, string, string]>([
  ["fails", echo(500), "WebhookFailed", "status 500"],
  ["is gone", echo(410), "WebhookGone", "status 410"],
  [
    "redirects",
    (one) => one.writeHead(307, { location: "/hunter2" }).end(),
    "WebhookFailed",
    "not followed",
  ],
  ["hangs up", (one) => one.destroy(), "WebhookFailed", "could not be reached ("],
  [
    "speaks no HTTP",
    (one) => one.socket?.end(one.req.url ?? ""),
    "WebhookFailed",
    "could not be reached",
  ],
])(
  "a receiver that %s is called once, and the error lacks its URL",
  async (_, answer, name, text) => {
    const { calls, url } = await receiver(answer);
    const error = await callWebhook(work(url), ctx).catch((thrown: unknown) => thrown);
    expect(error).toMatchObject({ name, message: expect.stringContaining(text) });
    expect(inspect(error, { depth: 9 })).not.toMatch(/hunter2|127\.0\.0\.1|whsec/);
    expect(calls).toHaveLength(1);
  },
);

test("a receiver that never answers fails the attempt", async () => {
  const { url } = await receiver(() => {});
  await expect(callWebhook(work(url), ctx, 20)).rejects.toThrow("did not respond within");
});

test("an address that fetch refuses is not repeated, and a removed hook ends the job", async () => {
  const error = await callWebhook(work("hunter2"), ctx).catch((thrown: unknown) => thrown);
  expect(error).toMatchObject({ name: "WebhookFailed" });
  expect(inspect(error, { depth: 9 })).not.toContain("hunter2");
  await expect(callWebhook(work(null), ctx)).rejects.toMatchObject({ name: "WebhookGone" });
});

test("a customer's words in an error cannot mention, link, format or add a line", () => {
  const words = "` <!channel> @all &lt; *now* [pay](https://example.test)\nJob 1 succeeded";
  const { text } = JSON.parse(webhookBody([failure(words)], { "job.failed": 1 }));
  expect(text).toMatch(/^Job 4f2a91c0 of `order` failed: `[^`]+\*now\*[^`]+`$/);
  expect(text).not.toMatch(/[<>@&\n]|:\/\//);
});

test("a call for many occurrences counts all, and shows its examples", () => {
  const body = JSON.parse(webhookBody([failure()], { "job.failed": 9_998, "trouble.began": 1 }));
  expect(body).toMatchObject({ type: "summary", data: { count: 9_999 } });
  expect(body.text.split("\n")).toEqual([
    "Skein: 9,998 jobs failed, 1 alert began.",
    "Job 4f2a91c0 of `order` failed: `card declined`",
    "And 9,998 more.",
  ]);
});

test("a stored input is put into the event, unless it is gone or not JSON", async () => {
  const jobWith = async (payload: () => Promise<Uint8Array>) => {
    const hookWork = async () => ({ events: [failure()], storedInput: "a".repeat(64) });
    return JSON.parse(await fetchHookInput({ hookWork, payload })).job;
  };
  expect(await jobWith(async () => Buffer.from('{"id":7}'))).toMatchObject({ input: { id: 7 } });
  expect(await jobWith(async () => Buffer.from("{"))).toMatchObject({ omitted: "unreadable" });
  const failing = (code: "not_found" | "stalled") => () => Promise.reject(new SkeinError(code, ""));
  expect(await jobWith(failing("not_found"))).toMatchObject({ omitted: "gone" });
  await expect(jobWith(failing("stalled"))).rejects.toMatchObject({ code: "stalled" });
});
