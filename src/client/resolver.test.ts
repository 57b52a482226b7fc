import { expect, test } from "vitest";
import { formatToken, newToken } from "../protocol/access/token.ts";
import { resolveCluster, type ClusterSettings } from "./resolver.ts";

function resolve(options: ClusterSettings, env: Readonly<Record<string, string>> = {}) {
  const caller = { name: "The test", hint: "Set it." };
  return resolveCluster(options, { variable: (name) => env[name] }, caller);
}

test("an option overrides its variable, unless it is empty", () => {
  const env = { SKEIN_URL: "b", SKEIN_TOKEN: " two\n" };
  const ofVariables = { masters: ["https://b:7420"], token: "two" };
  expect(resolve({ url: "a" }, env)).toEqual({ ...ofVariables, masters: ["https://a:7420"] });
  expect(resolve({ token: "one" }, env)).toEqual({ ...ofVariables, token: "one" });
  expect(resolve({ url: "", token: "" }, env)).toEqual(ofVariables);
});

test("addresses are separated by commas or spaces, and each counts once", () => {
  const { masters } = resolve({ url: "a, b:1\nhttps://a:7420/,", token: "one" });
  expect(masters).toEqual(["https://a:7420", "https://b:1"]);
});

test("the task token of a command goes only to the address that came with it", () => {
  const attempt = { job: 1, task: 0, attempt: 1 };
  const taskToken = formatToken({ secret: new Uint8Array(16), pin: undefined, taskToken: attempt });
  const [own, other] = ["http://127.0.0.1:1", "http://127.0.0.1:2"];
  const env = { SKEIN_URL: own, SKEIN_PASS_URL: own, SKEIN_TOKEN: taskToken };
  expect(resolve({}, env)).toEqual({ masters: [own], token: taskToken });
  expect(() => resolve({ url: other }, env)).toThrow("The test has no token.");
  expect(() => resolve({}, { ...env, SKEIN_URL: other })).toThrow("The test has no token.");
});

const token = newToken(undefined);

test.each([
  [{ token }, "has no address"],
  [{ url: " , ", token }, "has no address"],
  [{ url: token, token }, "A token was passed instead of an address"],
  [{ url: `https://a/${token}`, token }, "A token was passed instead of an address"],
  [{ url: "https://a/hunter2", token }, "is not a valid master address"],
  [{ url: "https://ada:hunter2@a", token }, "is not a valid master address"],
  [{ url: "postgres://ada:hunter2 x@db", token }, "A database URL was passed"],
  [{ url: "a", token: "one\nhunter2" }, "The token is malformed"],
  [{ url: "a", token: token.slice(0, -3) }, "The token is malformed"],
])("a wrong setting is refused, and no secret is quoted: %#", (options, message) => {
  expect(() => resolve(options)).toThrow(message);
  expect(() => resolve(options)).not.toThrow(/hunter2|skn_\S{16}/);
});
