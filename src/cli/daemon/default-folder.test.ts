import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { checkDefaultFolder } from "./default-folder.ts";

const env = { NODE_ENV: "production", XDG_STATE_HOME: join(tmpdir(), randomUUID()) };
const inContainer = () => "overlayfs";

test("a new production cluster refuses a default directory that ends with its container", () => {
  expect(() => checkDefaultFolder({}, env, inContainer)).toThrow("would be lost");
  expect(() => checkDefaultFolder({}, env, () => undefined)).not.toThrow();
});

test.for([
  [{ data: "/data" }, {}],
  [{ journal: "postgres://db/shop" }, {}],
  [{}, { SKEIN_DATA: "/data" }],
  [{}, { NODE_ENV: "development" }],
] as const)("a container may be used with %j and %j", ([storage, more]) => {
  expect(() => checkDefaultFolder(storage, { ...env, ...more }, inContainer)).not.toThrow();
});
