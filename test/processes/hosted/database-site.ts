// The processes of a deployment that has only DATABASE_URL. All of them end with the test.

import { execFile, fork, spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
import { onTestFailed, onTestFinished } from "vitest";
import { descendantsOf, endProcess, hasEnded, tryKill, until } from "../tools.ts";

const cli = fileURLToPath(new URL("../../../dist/cli/main.js", import.meta.url));

type FromShop =
  | { readonly kind: "steps" | "values" | "problems"; readonly text: string }
  | { readonly id: number; readonly value?: unknown; readonly error?: string };

export class DatabaseSite {
  readonly #how: { readonly cwd: string; readonly env: NodeJS.ProcessEnv };

  constructor(database: string, env: NodeJS.ProcessEnv = {}) {
    const cwd = mkdtempSync(join(tmpdir(), "skein-database-"));
    onTestFinished(() => rmSync(cwd, { recursive: true, force: true, maxRetries: 5 }));
    this.#how = { cwd, env: { ...env, DATABASE_URL: database, HOME: cwd, TMPDIR: cwd } };
  }

  /** Each master has an empty folder and a port of its own. */
  async startMaster(...flags: string[]) {
    const host = flags.includes("--listen") ? [] : ["--listen", "127.0.0.2"];
    const place = [...host, "--port", "0"];
    const args = [cli, "master", "--database", "--json", ...place, ...flags];
    const child = spawn(process.execPath, args, this.#how);
    onTestFinished(() => endProcess(child, "SIGKILL"));
    let log = "";
    child.stderr.on("data", (text) => (log += text));
    onTestFailed(() => console.error(log));
    await Promise.race([once(child.stdout, "data"), once(child, "close")]);
    if (hasEnded(child)) throw new Error(`The master did not start: ${log}`);
    return child;
  }

  async command(...words: string[]): Promise<string> {
    const args = [cli, ...words, "--database"];
    return (await promisify(execFile)(process.execPath, args, this.#how)).stdout;
  }

  startShop(program = "database-shop.mjs") {
    const child = fork(new URL(program, import.meta.url), { ...this.#how, execArgv: [] });
    const processes = () => (child.pid && !hasEnded(child) ? descendantsOf(child.pid) : []);
    onTestFinished(() => processes().forEach(tryKill));
    const notes = { steps: [] as string[], values: [] as string[], problems: [] as string[] };
    onTestFailed(() => console.error(notes));
    const answers: PromiseWithResolvers<unknown>[] = [];
    child.on("message", (message: FromShop) => {
      if ("kind" in message) notes[message.kind].push(message.text);
      else if (message.error) answers[message.id]?.reject(new Error(message.error));
      else answers[message.id]?.resolve(message.value);
    });
    const call = (name: string, ...args: unknown[]) => {
      const answer = Promise.withResolvers<unknown>();
      child.send({ id: answers.push(answer) - 1, name, args });
      return answer.promise;
    };
    /** Resolves only if nothing keeps the process alive. */
    const close = async () => {
      await call("close");
      child.disconnect();
      await until(() => hasEnded(child));
    };
    return { ...notes, call, close, processes };
  }
}
