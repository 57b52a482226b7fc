import { afterEach, expect, test, vi } from "vitest";
import { newToken } from "../protocol/access/token.ts";
import { masterHeaders, problemText, served } from "../protocol/responses.fixture.ts";
import { createClient, type Transport } from "./index.ts";

afterEach(() => {
  vi.unstubAllGlobals();
  vi.unstubAllEnvs();
});

const pinned = newToken("5a".repeat(16));

/** Each host behaves as its name says. The standby names a leader that cannot be reached. */
function clientOf(hosts: readonly string[], token = pinned) {
  const tried: string[] = [];
  const transport: Transport = async ({ url }) => {
    const { host } = new URL(url);
    tried.push(host);
    if (host === "hidden") throw new Error("no route");
    if (host.startsWith("stranger")) {
      throw Object.assign(new Error("another key"), { code: "other_cluster", hint: "Check it." });
    }
    const text = problemText("not_leading", { leader: "https://hidden" });
    return {
      status: host === "leader" ? 200 : 503,
      header: (name) => masterHeaders[name],
      text: async () => text,
      bytes: async () => new Uint8Array(),
      body: (async function* () {})(),
    };
  };
  return {
    tried,
    client: createClient({ masters: hosts.map((host) => `https://${host}`), token, transport }),
  };
}

test("an address that must not get the token is skipped", async () => {
  const { client, tried } = clientOf(["stranger", "leader"]);
  await client.version();
  expect(tried).toEqual(["stranger", "leader"]);
});

test("a call fails without a retry if no address may get the token", async () => {
  const { client, tried } = clientOf(["stranger1", "stranger2"]);
  await expect(client.version()).rejects.toMatchObject({
    code: "other_cluster",
    hint: "Check it.",
  });
  expect(tried).toHaveLength(2);
});

test("the leader is found at a forwarded port if its own address is unreachable", async () => {
  const { client, tried } = clientOf(["standby", "leader"]);
  await client.version();
  expect(tried).toEqual(["standby", "hidden", "leader"]);
});

test("a token for a proxy does not follow a standby to the leader's address", async () => {
  const { client, tried } = clientOf(["standby", "leader"], newToken(undefined));
  await client.version();
  expect(tried).toEqual(["standby", "leader"]);
});

test.each([
  ["refuses a pinned token", "https://atlas", pinned, "", 0],
  ["refuses a pinned token", "http://127.0.0.1", pinned, "1", 0],
  ["refuses any token", "http://atlas", "own", "", 0],
  ["refuses any token", "http://127.0.0.1.example", "own", "", 0],
  ["sends a token on request", "http://atlas", "own", "1", 1],
  ["sends a token", "http://[::1]", "own", "", 1],
  ["sends a proxy's token", "https://atlas", newToken(undefined), "", 1],
])("fetch %s to %s", async (_, url, token, allowed, calls) => {
  const fetch = vi.fn(async () => served({}));
  vi.stubGlobal("fetch", fetch);
  vi.stubEnv("SKEIN_ALLOW_PLAIN_HTTP", allowed);
  const answer = await createClient({ masters: [url], token })
    .version()
    .catch(String);
  expect(fetch).toHaveBeenCalledTimes(calls);
  expect(answer).toEqual(calls === 0 ? expect.stringContaining("The token was not sent") : {});
});

test.each([
  [
    502,
    "<html><title>502 Bad Gateway</title></html>",
    "unreachable",
    "status 502: 502 Bad Gateway",
  ],
  [503, '{"code":503,"message":"no instance"}', "unreachable", "no instance"],
  [524, "", "unreachable", "status 524"],
  [413, "<html></html>", "too_large", "A proxy in front of the master"],
])(
  "a router's own response with status %i is not taken for a master's",
  async (status, page, code, text) => {
    vi.stubGlobal("fetch", async () => new Response(page, { status }));
    const client = createClient({ masters: ["https://atlas"], retryMs: 0 });
    await expect(client.version()).rejects.toMatchObject({
      code,
      message: expect.stringContaining(text),
    });
  },
);

test.each([
  ["/v1/enqueue", "404 page not found", "unreachable"],
  ["/v1/enqueue", '{"code":404,"message":"Application not found"}', "unreachable"],
  ["/v1/enqueue", '{"type":"urn:skein:not_found","code":"not_found"}', "not_found"],
  ["/v1/jobs:wait?wait=1", "404 page not found", "not_found"],
])("behind a router, a 404 for %s with %s is %s", async (path, page, code) => {
  vi.stubGlobal("fetch", async () => new Response(page, { status: 404 }));
  const client = createClient({
    masters: ["https://atlas"],
    token: newToken(undefined),
    retryMs: 0,
  });
  await expect(client.request({ method: "POST", path }, {})).rejects.toMatchObject({ code });
});
