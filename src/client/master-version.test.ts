import { expect, test, vi } from "vitest";
import { masterHeaders } from "../protocol/responses.fixture.ts";
import { MasterVersions } from "./master-version.ts";

const origin = "http://127.0.0.1:7420";
const read = { method: "GET", path: "/v1/jobs" };

function response(status: number, headers: Record<string, string>, body: object = {}) {
  return {
    status,
    header: (name: string) => headers[name],
    text: async () => JSON.stringify(body),
  };
}

const unversioned = response(200, { ...masterHeaders, "skein-age-ms": "0" });
const running = (version: string) => response(200, masterHeaders, { version });

test("a master that was too old is used again once it has been upgraded", async () => {
  const get = vi.fn(async () => running("0.9.0"));
  const versions = new MasterVersions(get);
  await expect(versions.afterResponse(origin, read, unversioned)).rejects.toThrow("Skein 0.9.0");
  await expect(versions.beforeRequest(origin, read)).rejects.toThrow("Skein 0.9.0");
  get.mockResolvedValue(running("0.11.0"));
  await versions.beforeRequest(origin, read);
  expect(versions.beforeRequest(origin, read)).toBeUndefined();
});

test("a proxy that blocks the question does not fail the call, and is asked once", async () => {
  const get = vi.fn(async () => response(403, {}));
  const versions = new MasterVersions(get);
  await versions.afterResponse(origin, read, unversioned);
  await versions.afterResponse(origin, read, unversioned);
  expect(get).toHaveBeenCalledOnce();
});

test("a question that has met an outage discards no response, and is asked again", async () => {
  const get = vi.fn(async () => running("0.10.0"));
  get.mockRejectedValueOnce(new Error("reset")).mockResolvedValueOnce(response(503, {}));
  const versions = new MasterVersions(get);
  await versions.afterResponse(origin, read, unversioned);
  await versions.afterResponse(origin, read, unversioned);
  await expect(versions.afterResponse(origin, read, unversioned)).rejects.toThrow("Skein 0.10.0");
});

test("an outage does not clear a master that was too old", async () => {
  const get = vi.fn(async () => running("0.10.0"));
  const versions = new MasterVersions(get);
  await expect(versions.afterResponse(origin, read, unversioned)).rejects.toThrow("Skein 0.10.0");
  get.mockResolvedValueOnce(response(503, {}));
  await expect(versions.beforeRequest(origin, read)).rejects.toThrow("Skein 0.10.0");
});
