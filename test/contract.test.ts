// The CLI and the SDK use only routes that are in the route table, and therefore in the OpenAPI document.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, test } from "vitest";
import { routes, type RouteName } from "../src/protocol/routes.ts";
import { operationsByCall } from "./operations.ts";

describe("CLI and SDK", () => {
  const folder = (path: string) => fileURLToPath(new URL(`../src/${path}`, import.meta.url));

  it("have no address of their own", () => {
    const found: string[] = [];
    for (const layer of ["client", "sdk", "cli"]) {
      for (const file of readdirSync(folder(layer), { recursive: true, encoding: "utf8" })) {
        if (!file.endsWith(".ts") || /\.(test|fixture)\.ts$/.test(file)) continue;
        const path = `${layer}/${file}`;
        const text = readFileSync(join(folder(layer), file), "utf8");
        const code = text.replaceAll(/\/\/.*$|^\s*\*.*$/gm, "");
        if (/["'`]\/v1\b/.test(code)) found.push(path);
        // Code that sends HTTP without the client's transport could bypass the table.
        const talks =
          /\bfrom "(undici|node:https?|node:net|ws|.*\/http\/pool\.ts)"|(?<![.#]|async )\bfetch\(/.test(
            code,
          );
        if (talks && !talkers.has(path)) found.push(path);
      }
    }
    expect(found).toEqual([]);
  });

  test("every call of the client asks for a route of the table, and takes its answer from there", async () => {
    const asked = new Set((await operationsByCall()).values());
    expect([...asked]).not.toContain(undefined);
    // `reference` is a page for people, and only workers call the others.
    const unused = Object.keys(routes).filter((name) => !asked.has(name as RouteName));
    expect(unused.toSorted()).toEqual(["findCached", "pushLogs", "reference"]);
  });
});

/**
 * Files that may use network modules: the transports, the laptop cluster (for its child's pipes), the
 * doctor (to probe ports), and the tunnel (which carries a browser's bytes to the leader).
 */
const talkers = new Set([
  // It connects to gateways, which are not masters and have no routes in the table.
  "sdk/services/gateway-list.ts",
  // It reads a named pipe through a socket, which Ctrl-C can interrupt.
  "cli/inputs/inputs.ts",
  // It only checks whether a port is open.
  "sdk/own-cluster.ts",
  // It forwards the requests of the dashboard, which uses the client.
  "cli/tunnel/browser-tunnel.ts",
  "client/transport.ts",
  "sdk/laptop.ts",
  "cli/doctor/machine.ts",
  // It only serves probes.
  "cli/daemon/health-port.ts",
  // It only tells IP addresses from names.
  "cli/joining/token-endpoints.ts",
  "cli/tunnel/leader-watch.ts",
  "cli/tunnel/tunnel.ts",
]);
