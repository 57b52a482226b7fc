// CLI and SDK ask for nothing that does not stand in the table of routes, and so in the OpenAPI document.

import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { describe, expect, it, test } from "vitest";
import { addresses } from "../src/client/paths.ts";
import { routes } from "../src/protocol/routes.ts";
import type { RouteName } from "../src/protocol/routes.ts";
import { operationsByCall } from "./operations.ts";

describe("CLI and SDK", () => {
  const folder = (path: string) => fileURLToPath(new URL(`../src/${path}`, import.meta.url));

  it("have no address of their own: those of the client are the table's", () => {
    for (const name of Object.keys(routes) as RouteName[]) {
      expect(addresses[name]).toEqual([routes[name].method, routes[name].path]);
    }
    const known = new Set(["client/paths.ts"]);
    const found: string[] = [];
    for (const layer of ["client", "sdk", "cli"]) {
      for (const file of readdirSync(folder(layer), { recursive: true, encoding: "utf8" })) {
        if (!file.endsWith(".ts") || /\.(test|fixture)\.ts$/.test(file)) continue;
        const path = `${layer}/${file}`;
        const text = readFileSync(join(folder(layer), file), "utf8");
        const code = text.replaceAll(/\/\/.*$|^\s*\*.*$/gm, "");
        if (/["'`]\/v1\b/.test(code) && !known.has(path)) found.push(path);
        // What talks HTTP beside the client's own transport would go past the table.
        const talks = /\bfrom "(undici|node:https?|node:net|ws)"|(?<![.#])\bfetch\(/.test(code);
        if (talks && !talkers.has(path)) found.push(path);
      }
    }
    expect(found).toEqual([]);
  });

  test("every call of the client asks for a route of the table, and takes its answer from there", async () => {
    const asked = new Set((await operationsByCall()).values());
    expect([...asked]).not.toContain(undefined);
    // A page for people, and what workers alone send.
    const unused = Object.keys(routes).filter((name) => !asked.has(name as RouteName));
    expect(unused.toSorted()).toEqual(["pushLogs", "reference"]);
  });
});

/**
 * The client's transports, the CLI's own among them; of the laptop cluster it is the pipes of its child; the doctor's
 * looks at bare ports.
 */
const talkers = new Set([
  "client/transport.ts",
  "sdk/node-transport.ts",
  "sdk/laptop.ts",
  "cli/connection/http-transport.ts",
  "cli/doctor/machine.ts",
]);
