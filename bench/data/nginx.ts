/** The comparison for transfers: nginx serves a file on one core, and curl stores it on another. */
import { execFile, spawn, spawnSync } from "node:child_process";
import { randomBytes } from "node:crypto";
import { existsSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { certificateFor, newKey } from "../../src/lib/tls/certificate.ts";
import { endProcess, until } from "../../test/processes/tools.ts";
import { freePorts } from "../../test/tools/etcd.ts";

export function hasNginx(): boolean {
  return spawnSync("sh", ["-c", "nginx -v && curl --version && openssl version"]).status === 0;
}

export async function startNginx(size: number, scheme: "http" | "https") {
  const cwd = mkdtempSync(join(tmpdir(), "skein-nginx-"));
  const [key, [port]] = [newKey(), await freePorts(1)];
  writeFileSync(join(cwd, "file"), randomBytes(size), { flush: true });
  writeFileSync(join(cwd, "tls.pem"), key + certificateFor(key));
  writeFileSync(
    join(cwd, "nginx.conf"),
    `daemon off; master_process off; pid pid; events {}
     http { access_log off; sendfile on; server {
       listen 127.0.0.1:${port} ${scheme === "https" ? "ssl" : ""}; root .;
       ssl_protocols TLSv1.3; ssl_certificate tls.pem; ssl_certificate_key tls.pem; } }`,
  );
  const words = ["-c", "0", "nginx", "-p", cwd, "-c", "nginx.conf", "-e", "stderr"];
  const nginx = spawn("taskset", words, { stdio: "inherit" });
  return {
    /** Returns the seconds until the copy is fsynced. */
    async download({ withHash }: { withHash: boolean }): Promise<number> {
      await until(() => existsSync(join(cwd, "pid")));
      const curl = `curl -fsSk --noproxy '*' -o copy ${scheme}://127.0.0.1:${port}/file`;
      const script = `${curl}; ${withHash ? "openssl sha256 copy &" : ""} sync copy; wait`;
      const began = performance.now();
      await promisify(execFile)("taskset", ["-c", "1", "sh", "-ec", script], { cwd });
      const seconds = (performance.now() - began) / 1_000;
      if (statSync(join(cwd, "copy")).size !== size) throw new Error("truncated copy");
      rmSync(join(cwd, "copy"));
      return seconds;
    },
    async [Symbol.asyncDispose]() {
      await endProcess(nginx, "SIGKILL");
      rmSync(cwd, { recursive: true });
    },
  };
}
