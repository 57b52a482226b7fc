// Loads the version of an app that is on the disk now: it lists the files, has a slot describe the module, and
// builds the manifest.

import { createHash } from "node:crypto";
import { existsSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { SkeinError } from "../../protocol/errors.ts";
import type { Manifest } from "../../protocol/model/apps.ts";
import { type AppLaunch, hashOfNames } from "../slots/common/app-launch.ts";
import { appFailed, type AppPaths, pathsOf, type WorkerApp } from "./app-options.ts";
import { describeApp, type SlotSettings } from "./describe.ts";
import { envFileReader } from "./env-files.ts";
import { listOwnFiles, type OwnFiles } from "./own-files.ts";

export interface LoadedApp {
  readonly kind: "loaded";
  readonly manifest: Manifest;
  readonly launch: AppLaunch;
  readonly enqueuesOnLoad?: boolean | undefined;
  readonly files: OwnFiles;
}

export interface FailedApp {
  readonly kind: "failed";
  readonly error: SkeinError;
  readonly files: OwnFiles;
}

/** A build writes its files one by one, so a load may see some of each version. */
const triesMax = 5;
const graceMsDefault = 10_000;
const versionChars = 12;
const loadHint = "Fix the module. Its top-level code runs in every slot.";
const strippingHint =
  "Node only strips types, so TypeScript such as an enum or a path alias needs tsx (npm install tsx).";

export class AppLoader {
  readonly #paths: AppPaths;
  readonly #slots: SlotSettings;
  readonly #stopsEsbuild: boolean;
  readonly #app: WorkerApp;
  /** The hash of the code at the first load. An explicitly given version refers to that code. */
  #firstHash: string | undefined;

  constructor(app: WorkerApp, slots: SlotSettings & { readonly ownsProcess?: boolean }) {
    this.#paths = pathsOf(app);
    this.#slots = slots;
    this.#stopsEsbuild = slots.ownsProcess === true;
    this.#app = app;
  }

  /** Never rejects. */
  async load(signal?: AbortSignal): Promise<LoadedApp | FailedApp> {
    for (let tries = 1; ; tries++) {
      const files = await listOwnFiles(this.#paths, { stopsEsbuild: this.#stopsEsbuild });
      const found = await this.#read(files, signal).catch((cause: unknown): FailedApp => {
        const text = `${this.#paths.file} could not be loaded: ${String(cause)}`;
        const error = cause instanceof SkeinError ? cause : appFailed(text, loadHint, cause);
        return { kind: "failed", error, files };
      });
      if (files.areSame() && files.writes === 0) return found;
      if (tries < triesMax && !signal?.aborted) continue;
      const message = `${this.#paths.file} or its imports changed during every attempt to load it.`;
      const hint =
        "Wait for the build to finish. The module must not write a file that it imports.";
      return { kind: "failed", error: appFailed(message, hint), files };
    }
  }

  /** The first load, which binds an explicitly given version to this code. @throws SkeinError `app_failed` */
  async loadOrThrow(): Promise<LoadedApp> {
    const found = await this.load();
    if (found.kind === "failed") throw found.error;
    this.#firstHash ??= hashOf(found.files, found.manifest);
    return found;
  }

  async #read(files: OwnFiles, signal: AbortSignal | undefined): Promise<LoadedApp> {
    const { file, dir, envFiles } = this.#paths;
    const missing = [file, ...envFiles].find((path) => !existsSync(path));
    if (missing !== undefined) {
      throw appFailed(`File not found: ${missing}.`, "Correct the path, or build the app first.");
    }
    const order = { file: files.entry };
    const variables = envFileReader(envFiles, this.#slots.log);
    const tsx = files.hasTypeScript
      ? (findTsx(files.entry) ?? findTsx(join(dir, "package.json")))
      : undefined;
    const launch = { dir, nodeFlags: nodeFlags(this.#paths, tsx), variables, order };
    const [described, { manifestOf, checkSize }] = await Promise.all([
      describeApp(launch, this.#slots, signal),
      // A worker without an app needs no schemas.
      import("./manifest.ts"),
    ]);
    if (described.kind === "failed") {
      // Node does not say where a module's syntax is wrong, but esbuild does.
      const where = files.problem ?? "";
      throw appFailed(
        `${file} could not be loaded: ${described.why}\n${where}`.trimEnd(),
        files.hasTypeScript && tsx === undefined ? `${loadHint} ${strippingHint}` : loadHint,
      );
    }
    const { app, tasks } = manifestOf(files.entry, described.exports);
    const codeHash = hashOf(files, { app, tasks });
    const manifest = { app, version: this.#versionOf(codeHash), tasks };
    checkSize(manifest);
    this.#warn(files, described.exports.commands);
    const announced = { app, namesHash: hashOfNames(tasks), codeHash };
    const serving = this.#serving({ ...launch, order: { ...order, announced } });
    const { enqueuesOnLoad } = described.exports;
    return { kind: "loaded", manifest, files, launch: serving, enqueuesOnLoad };
  }

  /** Adds the launch settings that apply to slots that run tasks, but not to the process that describes the module. */
  #serving(launch: AppLaunch): AppLaunch {
    const { graceMs = graceMsDefault, inspectPort, onOutput } = this.#app;
    const inspect = inspectPort === undefined ? [] : [`--inspect=127.0.0.1:${inspectPort}`];
    return { ...launch, nodeFlags: [...launch.nodeFlags, ...inspect], graceMs, onOutput };
  }

  /** Changed code never runs under the old version name, even if the user set that name explicitly. */
  #versionOf(hash: string): string {
    const given = this.#app.version;
    if (given === undefined) return hash;
    return (this.#firstHash ?? hash) === hash ? given : `${given}-${hash}`;
  }

  #warn({ problem }: OwnFiles, commands: readonly string[]): void {
    const { log } = this.#slots;
    if (problem !== undefined) {
      log.warn("failed to resolve some of the app's imports; they are excluded from its version", {
        problem,
      });
    }
    if (commands.length === 0) return;
    const hint = "To enqueue one by name, export a task that runs it with ctx.skein.run.";
    log.warn("the app exports commands, which cannot be enqueued by name", { commands, hint });
  }
}

/** The settings count too, because the environment may change them, and a version has only one manifest. */
function hashOf(files: OwnFiles, { app, tasks }: Omit<Manifest, "version">): string {
  const text = JSON.stringify([files.digest, app, tasks]);
  return createHash("sha256").update(text).digest("hex").slice(0, versionChars);
}

function nodeFlags({ imports }: AppPaths, tsx: string | undefined): string[] {
  // tsx comes first, so that the user's imports may be TypeScript too.
  const loaders = tsx === undefined ? [] : [pathToFileURL(tsx).href];
  return [...loaders, ...imports].map((module) => `--import=${module}`);
}

function findTsx(from: string): string | undefined {
  try {
    return createRequire(from).resolve("tsx");
  } catch {
    return undefined; // The project does not have it.
  }
}
