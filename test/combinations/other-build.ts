// Bundles the harness against another build of Skein, in place of this source.

import type { Plugin } from "esbuild";
import { existsSync, readFileSync } from "node:fs";
import { resolve } from "node:path";

/** Replaces the modules whose interface has changed since 0.8.0. Only the harness imports these, and paths are in `dist`. */
const adaptersFor080: Readonly<Record<string, string>> = {
  "link/node-transport.js": `
    import { poolTransport } from "./worker/hosted/pool-transport.js";
    export const nodeTransport = (_dialer, max) => ({ transport: poolTransport("", max) });`,
  "core/snapshot.js": `
    import * as old from "./core/snapshot.js";
    export * from "./core/snapshot.js";
    export const decodeState = (data) => old.decodeState(data);`,
  "master/wiring/wiring.js": `
    import * as old from "./master/wiring/wiring.js";
    export * from "./master/wiring/wiring.js";
    export async function wire(options) {
      const parts = await old.wire(options);
      parts.troubles.disk.look = () => parts.troubles.disk.poll();
      return Object.assign(parts, { health: parts.troubles });
    }`,
};

/**
 * A module that the build lacks, such as a fixture or a newer feature, comes from this source with all that it imports.
 * Since 0.9.0, a package has its hosted worker only as a bundle. The part that runs tasks is taken from there, but the
 * agent's thread is a string in it, and also comes from this source.
 */
export function importingFrom(build: string): Plugin {
  const dist = resolve(build, "dist");
  const { version } = JSON.parse(readFileSync(resolve(build, "package.json"), "utf8"));
  const adapters = version === "0.8.0" ? adaptersFor080 : {};
  return {
    name: "other build",
    setup(bundler) {
      bundler.onResolve({ filter: /^(\.\.\/){2,3}src\/.*\.ts$/ }, ({ path }) => {
        const module = path.replace(/^[./]+src\//, "").replace(/ts$/, "js");
        if (module in adapters) return { path: module, namespace: "adapter" };
        if (existsSync(resolve(dist, module))) return { path: resolve(dist, module) };
        return /\/(hosted-runner|hosted-tasks|offers)\.ts$/.test(path)
          ? { path: resolve(dist, "commonjs/worker.cjs") }
          : undefined;
      });
      bundler.onLoad({ filter: /./, namespace: "adapter" }, ({ path }) => ({
        contents: adapters[path] ?? "",
        resolveDir: dist,
      }));
      bundler.onLoad({ filter: /commonjs\/worker\.cjs$/ }, ({ path }) => ({
        contents: `${readFileSync(path, "utf8")}\nmodule.exports = { HostedRunner, hostedTasks, Offers };`,
      }));
    },
  };
}
