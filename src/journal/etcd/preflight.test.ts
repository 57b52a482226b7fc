import { describe, expect, it } from "vitest";
import { EngineUnavailable } from "../unavailable.ts";
import { EtcdRefusal } from "./errors.ts";
import { checkEtcdVersion, refusedAtOpening, versionNotes } from "./preflight.ts";

describe("the version of etcd", () => {
  it("is refused where it loses what it acknowledged, or never had what is needed", () => {
    for (const version of ["3.5.0", "3.5.2", "3.3.27", "2.3.8"]) {
      expect(() => checkEtcdVersion(version, 3)).toThrow(/is not supported for the journal/);
    }
    for (const version of ["3.4.0", "3.4.23", "3.5.3", "3.5.30", "3.6.0-rc.1", "3.7.1", "4.0.0"]) {
      checkEtcdVersion(version, 3);
    }
  });

  it("is refused where a single member acknowledges before its log is on the disk", () => {
    for (const version of ["3.4.20", "3.5.3", "3.5.4"]) {
      expect(() => checkEtcdVersion(version, 1)).toThrow(/with a single member, it can lose/);
      checkEtcdVersion(version, 3);
      expect(versionNotes(version, 0).join()).toContain("if it has a single member");
    }
    for (const version of ["3.4.21", "3.5.5", "3.6.0"]) checkEtcdVersion(version, 1);
  });

  it("is noted where a full etcd refuses reads and trims", () => {
    for (const version of ["3.4.19", "3.5.6"]) {
      expect(versionNotes(version, 3).join()).toContain("rejects reads and trims");
    }
    for (const version of ["3.4.20", "3.5.7"]) {
      expect(versionNotes(version, 3).join()).not.toContain("rejects reads and trims");
    }
  });

  it("is noted where a later one is advised", () => {
    for (const version of ["3.4.23", "3.5.27", "3.6.8"]) {
      expect(versionNotes(version, 3).join()).toContain(version);
    }
    for (const version of ["3.5.28", "3.6.9", "3.7.0"])
      expect(versionNotes(version, 3)).toEqual([]);
  });
});

describe("a refusal of etcd when a journal is opened", () => {
  const config = { endpoints: [], prefix: "/skein/", user: { name: "me", password: "secret" } };
  const token = new EtcdRefusal(16, "etcdserver: invalid auth token");

  it("passes by itself where a member has not heard of our token yet", () => {
    expect(refusedAtOpening(token, config)).toBeInstanceOf(EngineUnavailable);
  });

  it("wants a person where a login is missing, a right, or space", () => {
    const { user: _, ...nobody } = config;
    expect(refusedAtOpening(token, nobody).message).toContain("Put a user and password");
    const denied = new EtcdRefusal(7, "etcdserver: permission denied");
    expect(refusedAtOpening(denied, config).message).toContain('user "me"');
    const full = new EtcdRefusal(8, "etcdserver: mvcc: database space exceeded");
    expect(refusedAtOpening(full, config).message).toContain("its quota is exhausted");
  });
});
