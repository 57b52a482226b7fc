import { expect, test } from "vitest";
import { libpqWarnings } from "./libpq-variables.ts";

test.for([
  ["db/shop?sslmode=verify-full", "PGSSLROOTCERT", "/ca.pem"],
  ["db/shop?sslmode=require", "PGSSLROOTCERT", "/ca.pem"],
  ["db/shop", "PGSSLROOTCERT", "system"],
  ["db/shop", "PGCHANNELBINDING", "require"],
  ["db/shop", "PGPORT", "6432"],
  ["db/shop", "PGSSLMODE", "verify_full"],
  ["ann@db/shop", "PGPASSWORD", "hunter2"],
  ["db/shop", "PGGSSENCMODE", "require"],
] as const)("with %s, a warning names %s, but not its value %s", ([rest, name, value]) => {
  const warnings = libpqWarnings(`postgres://${rest}`, { [name]: value });
  expect(warnings).toEqual([expect.stringContaining(name)]);
  expect(warnings[0]).not.toContain(value);
});

test.for([
  ["postgres://ann:pw@db:6432/shop", { PGPORT: "1", PGPASSWORD: "x", PGHOST: "x", PGUSER: "x" }],
  ["postgres://db/shop", { PGPORT: "5432", PGSSLMODE: "verify-full", PGSSLROOTCERT: "/ca.pem" }],
  ["postgres://db/shop?ssl=false", { PGSSLMODE: "disable", PGPASSWORD: "" }],
  ["sqlite:journal.db", { PGPORT: "6432" }],
] as const)("with %s, variables that are obeyed or overridden cause no warning", ([url, env]) => {
  expect(libpqWarnings(url, env)).toEqual([]);
});
