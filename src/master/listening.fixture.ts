// Real masters in the test's own process, which serve TLS on loopback. Everything ends with the test.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { requestOnce } from "../lib/http/pool.ts";
import { silentLog } from "../lib/log.ts";
import { Dialer } from "../lib/tls/dialer.ts";
import { certificateFile } from "./storage/disk/key-files.ts";
import { startMaster, type MasterOptions } from "./master.ts";

export const patient = { timeout: 60_000 };

export function newFolder(): string {
  const folder = mkdtempSync(join(tmpdir(), "skein-listen-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  return folder;
}

interface Call {
  /** Defaults to POST for a call with a body. */
  readonly method?: string;
  readonly body?: object | string;
  readonly headers?: Readonly<Record<string, string | undefined>>;
  readonly at?: string;
}

export async function listening(dataDir: string, more: Partial<MasterOptions> = {}) {
  const usual = { dataDir, listen: "127.0.0.1", port: 0, log: silentLog };
  const master = await startMaster({ ...usual, ...more });
  const dialer = new Dialer({ certificateFile: certificateFile(dataDir) });
  onTestFinished(() => master.stop());
  const own = { authorization: `Bearer ${master.token}`, "content-type": "application/json" };
  const call = async (path: string, { method, body, headers, at = master.address }: Call = {}) => {
    const response = await requestOnce(dialer, {
      origin: at ?? master.url,
      path,
      method: method ?? (body === undefined ? "GET" : "POST"),
      headers: { ...own, ...headers },
      body: typeof body === "object" ? JSON.stringify(body) : body,
    });
    const text = await response.body.text();
    const json = (text.startsWith("{") ? JSON.parse(text) : {}) as Record<string, unknown>;
    return { status: response.statusCode, headers: response.headers, text, json };
  };
  /** Waits until a route's response matches. */
  const shows = (path: string, pattern: RegExp) =>
    expect.poll(async () => (await call(path)).text, patient).toMatch(pattern);
  return { ...master, call, shows };
}
