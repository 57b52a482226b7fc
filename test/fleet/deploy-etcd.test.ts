// The script in deploy/etcd. The tests with three servers run etcd from what it writes.

import { spawnSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { describe, expect, onTestFinished, test } from "vitest";
import { deployEtcd } from "./etcd-members.ts";

function inFolder() {
  const folder = mkdtempSync(join(tmpdir(), "skein certificates-"));
  onTestFinished(() => rmSync(folder, { recursive: true }));
  const script = join(deployEtcd, "make-certificates.sh");
  const make = (members: string) =>
    spawnSync("sh", [script, folder, ...members.split(" ")], { encoding: "utf8" });
  const read = (name: string) => new X509Certificate(readFileSync(join(folder, name)));
  return { folder, make, read };
}

describe.skipIf(spawnSync("openssl", ["version"]).status !== 0)(
  "etcd's files (needs openssl)",
  () => {
    test("fit names and both kinds of address, and a second run keeps the authority", () => {
      const { folder, make, read } = inFolder();
      const { stdout } = make("a=192.0.2.1 b=b.example c=2001:db8::3");
      expect(stdout).toContain("etcds://192.0.2.1:2379,b.example:2379,[2001:db8::3]:2379/skein?");
      expect(read("b/member.pem").checkHost("b.example")).toBeDefined();
      expect(read("c/member.pem").checkIP("2001:db8::3")).toBeDefined();
      const keys = readdirSync(join(folder, "a")).filter((name) => name.endsWith(".key"));
      expect(keys).toEqual(["client.key", "member.key"]);
      for (const key of keys) expect(statSync(join(folder, "a", key)).mode & 0o077).toBe(0);
      const authority = read("a/ca.pem").publicKey;
      make("a=192.0.2.9 b=b.example c=2001:db8::3");
      expect(read("a/member.pem").checkIP("192.0.2.9")).toBeDefined();
      expect(read("a/member.pem").verify(authority)).toBe(true);
    });

    test.each([
      ["a=x b=y", "three or five"],
      ["a=x b=y z", "is not NAME=ADDRESS"],
      ["a=x b=y c=z:2379", "has a port"],
      ["a=x b=y c=x", "repeats"],
    ])("are not made for %s", (members, words) => {
      const { folder, make } = inFolder();
      expect(make(members)).toMatchObject({ status: 2, stderr: expect.stringContaining(words) });
      expect(readdirSync(folder)).toEqual([]);
    });
  },
);
