// These tests use a fake bucket, for providers and setups that the tests' S3 server cannot stand in for.

import { once } from "node:events";
import { createServer, type IncomingMessage, type ServerResponse } from "node:http";
import { connect, type AddressInfo } from "node:net";
import { pipeline } from "node:stream";
import { expect, onTestFinished, test, vi } from "vitest";
import { bodyOf, listed } from "./conformance.fixture.ts";
import { parseBucketUrl } from "./s3-url.ts";
import { S3Store } from "./s3.ts";

type Respond = (request: IncomingMessage, response: ServerResponse) => unknown;

const body = bodyOf(Buffer.from("abc"));
const stored: Respond = (_, response) => response.writeHead(200, { etag: "1" }).end();

async function serving(respond: Respond) {
  const server = createServer((request, response) => void respond(request.resume(), response));
  await once(server.listen(0, "127.0.0.1"), "listening");
  onTestFinished(() => server.close().closeAllConnections());
  const { port } = server.address() as AddressInfo; // It listens on TCP.
  return { server, port, url: `http://127.0.0.1:${port}` };
}

function open(endpoint: string, key = () => "key") {
  const url = parseBucketUrl(`s3://data/skein?endpoint=${endpoint}`);
  return new S3Store({ url, keys: async () => ({ accessKeyId: key(), secretAccessKey: "s" }) });
}

test("new keys are used once the bucket accepts them, and the old ones until then", async () => {
  let [accepted, inFile] = ["old", "old"];
  const { url } = await serving((request, response) =>
    request.headers.authorization?.includes(`=${accepted}/`)
      ? stored(request, response)
      : response.writeHead(403).end("<Error><Code>InvalidAccessKeyId</Code></Error>"),
  );
  const store = open(url, () => inFile);
  for ([accepted, inFile] of [
    ["old", "old"],
    ["old", "ne"],
    ["new", "new"],
    ["new", "n"],
  ] as const)
    await store.put("a", body);
  accepted = "newest";
  await expect(store.put("a", body)).rejects.toThrow("InvalidAccessKeyId");
});

const expiry = "<NoncurrentVersionExpiration></NoncurrentVersionExpiration>";
const enabled = "<Status>Enabled</Status>";

test.each([
  ["null", enabled, undefined],
  ["7", undefined, "kept"],
  ["7", enabled, "kept"],
  ["7", `<Status>Disabled</Status>${expiry}`, "kept"],
  ["7", `${enabled}<Filter><Prefix>logs/</Prefix></Filter>${expiry}`, "kept"],
  ["7", `${enabled}<Filter><Tag></Tag></Filter>${expiry}`, "kept"],
  ["7", `${enabled}<Filter><Prefix>skein/</Prefix></Filter>${expiry}`, "expiring"],
  ["7", `${enabled}<Filter/>${expiry}`, "expiring"],
])("with version %s and the rule %s, old versions are %s", async (version, rule, versioning) => {
  const { url } = await serving(({ method }, response) => {
    if (method === "PUT")
      return response.writeHead(200, { etag: "1", "x-amz-version-id": version }).end();
    if (rule === undefined) return response.writeHead(403).end();
    return response.end(`<LifecycleConfiguration><Rule>${rule}</Rule></LifecycleConfiguration>`);
  });
  const store = open(url);
  await store.put("a", body);
  expect(store.versioning).toBe(versioning);
});

test("the versions that R2 returns do not make its buckets versioned", async () => {
  const { url: base } = await serving((_, response) =>
    response.writeHead(200, { etag: "1", "x-amz-version-id": "7e6b" }).end(),
  );
  const url = { ...parseBucketUrl("s3://data?endpoint=https://id.r2.cloudflarestorage.com"), base };
  const keys = async () => ({ accessKeyId: "key", secretAccessKey: "s" });
  const store = new S3Store({ url, keys });
  await store.put("a", body);
  expect(store.versioning).toBeUndefined();
});

test("on MinIO, Skein's unfinished uploads are found and aborted, and no others", async () => {
  const aborted: string[] = [];
  const uploads = ["skein/j/a", "other/j/a"].map(
    (key) => `<Upload><Key>${key}</Key><UploadId>1</UploadId></Upload>`,
  );
  const { url } = await serving(({ url: path = "" }, response) => {
    response.setHeader("server", "MinIO");
    if (path.includes("uploadId")) aborted.push(path);
    if (!path.includes("uploads")) return response.end("<ListBucketResult></ListBucketResult>");
    const found = path.includes("prefix") ? "" : uploads.join("");
    return response.end(`<ListMultipartUploadsResult>${found}</ListMultipartUploadsResult>`);
  });
  expect(await listed(open(url), "j/")).toEqual(["j/a 0"]);
  await open(url).delete(["j/a"]);
  expect(aborted).toEqual(["/data/skein/j/a?uploadId=1"]);
});

test("an endpoint that ends with the bucket's name is named as the cause", async () => {
  const { url } = await serving((_, response) =>
    response.writeHead(404).end("<Error><Code>NoSuchKey</Code></Error>"),
  );
  const todo = expect.stringContaining("ends with the bucket's name");
  await expect(listed(open(`${url}/data`))).rejects.toMatchObject({ todo });
});

test("the environment's proxy is suggested, and used with proxy=env", async () => {
  const [bucket, proxy] = await Promise.all([serving(stored), serving(stored)]);
  const broken = await serving(({ socket }) => socket.destroy());
  proxy.server.on("connect", (_, socket) => {
    socket.write("HTTP/1.1 200 OK\r\n\r\n");
    pipeline(socket, connect(bucket.port, "127.0.0.1"), socket, () => {});
  });
  onTestFinished(() => void vi.unstubAllEnvs());
  for (const name of ["http_proxy", "https_proxy"]) vi.stubEnv(name, proxy.url);
  vi.stubEnv("no_proxy", "");
  const todo = expect.stringContaining("add proxy=env");
  await expect(open(broken.url).put("a", body)).rejects.toMatchObject({ todo });
  await open(`${broken.url}&proxy=env`).put("a", body);
  vi.stubEnv("https_proxy", "http://ana:secret@[");
  expect(() => open(`${broken.url}&proxy=env`)).toThrow(/^HTTPS_PROXY .* not a valid URL.$/);
});
