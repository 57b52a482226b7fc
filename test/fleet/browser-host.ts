/** Chromium on a host, and an authority that it trusts as it would trust a company's. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { chromium, type Browser } from "playwright-core";
import { chromiumFound } from "../browser/dashboard.fixture.ts";
import type { Host } from "../tools/hosts.ts";

export interface Certified {
  readonly authority: string;
  readonly cert: string;
  readonly key: string;
}

/** Makes an authority and a certificate for the names, and adds the authority to the host's trust store. */
export function certify(host: Host, names: readonly string[]): Certified {
  const make = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2";
  host.sh(`cd '${host.home}'
    ${make} -subj '/CN=Test authority' -keyout ca.key -out ca.pem
    ${make} -subj /CN=Dashboard -keyout own.key -out own.pem -CA ca.pem -CAkey ca.key \\
      -addext basicConstraints=CA:FALSE -addext subjectAltName=${names.map((name) => `DNS:${name}`).join(",")}
    mkdir -p .pki/nssdb
    certutil -d sql:.pki/nssdb -N --empty-password
    certutil -d sql:.pki/nssdb -A -n test -t C,, -i ca.pem`);
  const at = (name: string) => join(host.home, name);
  return { authority: at("ca.pem"), cert: at("own.pem"), key: at("own.key") };
}

/** Makes the names lead to the address. Only this host sees the mount. */
export function resolveOn(host: Host, names: readonly string[], address: string): void {
  const file = join(host.home, "hosts");
  writeFileSync(file, `127.0.0.1 localhost\n${address} ${names.join(" ")}\n`);
  host.sh(`mount --bind '${file}' /etc/hosts`);
}

/** Playwright talks to the browser over pipes, which cross the namespaces. */
export function launchOn(host: Host): Promise<Browser> {
  const executablePath = join(host.home, "chromium");
  const words = [...host.machine.enter, chromiumFound].map((word) => `'${word}'`);
  writeFileSync(executablePath, `#!/bin/sh\nexec ${words.join(" ")} "$@"\n`, { mode: 0o755 });
  // When the host's link-local address becomes ready, Chromium would abort its requests.
  host.sh("ip -6 addr flush dev eth0");
  return chromium.launch({
    executablePath,
    args: ["--no-sandbox", "--disable-dev-shm-usage", "--no-proxy-server"],
    env: { PATH: process.env["PATH"] ?? "", HOME: host.home },
  });
}
