import * as fc from "fast-check";
import { describe, expect, it } from "vitest";
import { openJournal } from "../engines.ts";
import { JournalHalt } from "../halt.ts";
import { etcdError, EtcdRefusal } from "./errors.ts";
import { parseEtcdUrl } from "./url.ts";

describe("the URL of a journal in etcd", () => {
  it("names endpoints, prefix, user and TLS", () => {
    expect(parseEtcdUrl("a:2379,b:2379,[::1]:2379/skein/", false)).toEqual({
      endpoints: ["http://a:2379", "http://b:2379", "http://[::1]:2379"],
      prefix: "/skein/",
    });
    expect(parseEtcdUrl("me:p%40ss%3Aword@a:80/x/y", true)).toEqual({
      endpoints: ["https://a:80"],
      prefix: "/x/y/",
      tls: {},
      user: { name: "me", password: "p@ss:word" },
    });
  });

  it("says what is wrong with it, and never repeats a password", () => {
    for (const [rest, why] of [
      ["a:2379", "has no key prefix"],
      ["a:2379/", "has no key prefix"],
      ["a/skein", "is not host:port"],
      ["a:2379,/skein", "is not host:port"],
      ["me:secret@a:notaport/skein", "is not host:port"],
      ["me@a:1/skein", "the user has no password"],
      ["me:%zz@a:1/skein", "percent-encoding"],
      ["a:1/skein?retry=3", "not one of ca, cert, key"],
      ["a:1/skein?ca=/not/there", "cannot be read"],
    ] as const) {
      expect(() => parseEtcdUrl(rest, false), rest).toThrow(why);
      expect(() => parseEtcdUrl(rest, false)).not.toThrow("secret");
    }
  });

  it("is known to the registry", async () => {
    await expect(openJournal("etcd://host:2379")).rejects.toThrow("has no key prefix");
    await expect(openJournal("etcds://host/x")).rejects.toThrow("is not host:port");
  });
});

describe("what etcd answers", () => {
  const kindOf = (code: number, message: string) => {
    const error = etcdError(code, message);
    return error instanceof EtcdRefusal ? error.kind : error.name;
  };

  it("is a refusal only where it is a definite no", () => {
    expect(kindOf(8, "etcdserver: mvcc: database space exceeded")).toBe("no_space");
    expect(kindOf(3, "etcdserver: request is too large")).toBe("too_large");
    expect(kindOf(8, "grpc: received message larger than max (2 vs. 1)")).toBe("too_large");
    expect(kindOf(7, "etcdserver: permission denied")).toBe("forbidden");
    expect(kindOf(16, "etcdserver: invalid auth token")).toBe("token");
    expect(kindOf(3, "etcdserver: revision of auth store is old")).toBe("token");
    expect(kindOf(9, "etcdserver: authentication is not enabled")).toBe("no_users");
    expect(kindOf(11, "etcdserver: mvcc: required revision has been compacted")).toBe("compacted");
  });

  it("is unavailable where it may have been done, or was not looked at", () => {
    for (const [code, message] of [
      [14, "etcdserver: request timed out"],
      [14, "etcdserver: leader changed"],
      [8, "etcdserver: too many requests"],
      [4, "context deadline exceeded"],
    ] as const) {
      expect(kindOf(code, message)).toBe("EngineUnavailable");
    }
  });

  it("is a halt where its members disagree", () => {
    expect(etcdError(15, "etcdserver: corrupt cluster")).toMatchObject({ kind: "corrupt" });
  });
});

describe("any etcd URL", () => {
  const text = fc.string({ unit: "grapheme", minLength: 1 });
  const host = fc.oneof(fc.domain(), fc.ipV4(), fc.constant("[::1]"));
  const member = fc.tuple(host, fc.integer({ min: 1, max: 65_535 })).map((both) => both.join(":"));
  const members = fc.uniqueArray(member, { minLength: 1, maxLength: 3 });

  it("gives back the user, members and prefix that it was made of", async () => {
    const property = fc.property(text, text, members, text, (name, password, all, folder) => {
      const [user, secret, path] = [name, password, `${folder}x`].map(encodeURIComponent);
      expect(parseEtcdUrl(`${user}:${secret}@${all.join(",")}/${path}`, false)).toEqual({
        endpoints: all.map((one) => `http://${one}`),
        prefix: `/${folder}x/`,
        user: { name, password },
      });
    });
    await fc.assert(property);
  });

  it("with a password that is not encoded is read rightly, or refused without quoting it", async () => {
    const piece = fc.constantFrom("s3cret", "12", "/", "?", "#", "@", ":", ",", "&", "=");
    const password = fc.array(piece, { minLength: 1, maxLength: 5 }).map((all) => all.join(""));
    const property = fc.property(password, (given) => {
      let config;
      try {
        config = parseEtcdUrl(`root:${given}@a:2379/skein`, false);
      } catch (error) {
        return error instanceof JournalHalt && !error.message.includes("s3cret");
      }
      return config.user?.password === given && config.endpoints.join() === "http://a:2379";
    });
    await fc.assert(property, { numRuns: 1_000 });
  });

  it("has only members that lead to the host and port that were written", async () => {
    const odd = fc.stringMatching(/^[a\\ \t%.:[\]]{1,5}$/);
    const property = fc.property(odd, (name) => {
      try {
        const { endpoints } = parseEtcdUrl(`${name}:2379/skein`, false);
        return endpoints.every(
          (one) => new URL(one).host === `${name}:2379` || name.startsWith("["),
        );
      } catch (error) {
        return error instanceof JournalHalt;
      }
    });
    await fc.assert(property, { numRuns: 500 });
  });
});
