/** A private npm registry on loopback. Each package exports its version, followed by what it depends on. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";

export const registryToken = "open-sesame-7q";

interface Published {
  readonly name: string;
  readonly version: string;
  readonly dependencies?: object;
  readonly [field: string]: unknown;
}

export async function startRegistry(folder: string, packages: readonly Published[]) {
  /** The responses by path. A tarball has the path /NAME/-/LAST-VERSION.tgz. */
  const served = new Map<string, string | Buffer>();
  const server = createServer(({ url = "", headers }, response) => {
    const body = served.get(decodeURIComponent(url));
    if (headers.authorization !== `Bearer ${registryToken}`) response.writeHead(401).end();
    else response.writeHead(body ? 200 : 404, { "cache-control": "no-store" }).end(body);
  }).listen(0, "127.0.0.1");
  await once(server, "listening");
  // A server on a port has no other kind of address.
  const host = `//127.0.0.1:${(server.address() as AddressInfo).port}`;
  mkdirSync(join(folder, "package"), { recursive: true });
  const versions: Record<string, object> = {};
  for (const one of packages) {
    const { name, version, dependencies = {} } = one;
    const needs = JSON.stringify(Object.keys(dependencies));
    // The port keeps the tarballs of an earlier run in npm's cache from matching.
    const code = `module.exports = ["${version}", ...${needs}.map((name) => require(name))]; ${host}`;
    writeFileSync(join(folder, "package/index.js"), code);
    writeFileSync(join(folder, "package/package.json"), JSON.stringify(one));
    const bytes = execFileSync("tar", ["-czf", "-", "package"], { cwd: folder });
    const path = `/${name}/-/${name.split("/").at(-1)}-${version}.tgz`;
    const integrity = `sha512-${createHash("sha512").update(bytes).digest("base64")}`;
    const dist = { tarball: `http:${host}${path}`, integrity };
    versions[name] = { ...versions[name], [version]: { ...one, dist } };
    served.set(path, bytes).set(`/${name}`, JSON.stringify({ name, versions: versions[name] }));
  }
  const npmrc = (token: string) =>
    `registry=http:${host}/\n${host}/:_authToken=${token}\nnoproxy=127.0.0.1\n`;
  return { served, npmrc, [Symbol.dispose]: () => server.close().closeAllConnections() };
}
