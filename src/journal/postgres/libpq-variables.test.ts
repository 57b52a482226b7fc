import { expect, test } from "vitest";
import { parsePostgresUrl } from "./url.ts";

test.for([
  ["db/shop?sslmode=verify-full", "PGSSLROOTCERT", "/ca.pem"],
  ["db/shop?sslmode=require", "PGSSLROOTCERT", "/ca.pem"],
  ["db/shop", "PGSSLROOTCERT", "system"],
  ["db/shop", "PGCHANNELBINDING", "require"],
  ["db/shop", "PGPORT", "6432"],
  ["db/shop", "PGSSLMODE", "verify_full"],
  ["db/shop", "PGSSLMODE", "true"],
  ["db/shop", "PGGSSENCMODE", "require"],
  ["db/shop", "PGSERVICE", "billing"],
] as const)("%s is refused with the name %s, but not its value %s", ([rest, name, value]) => {
  const parse = () => parsePostgresUrl(`postgres://${rest}`, { [name]: value });
  expect(parse).toThrow(name);
  expect(parse).not.toThrow(value);
});

test.for([
  ["ann:pw@db:6432/shop", { PGPORT: "1", PGPASSWORD: "x", PGHOST: "x", PGUSER: "x" }],
  ["db/shop", { PGPORT: "5432", PGSSLMODE: "verify-full", PGSSLROOTCERT: "system" }],
  ["db/shop?ssl=false", { PGSSLMODE: "verify_full", PGSSLROOTCERT: "/ca.pem" }],
  ["db/shop", { PGSSLMODE: "disable", PGAPPNAME: "shop", PGCONNECT_TIMEOUT: "5", PGPORT: "" }],
] as const)("%s accepts variables that are obeyed, overridden or harmless", ([rest, env]) => {
  expect(() => parsePostgresUrl(`postgres://${rest}`, env)).not.toThrow();
});
