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
  ["db:5432/shop", "PGSERVICE", "billing"],
  ["db/shop", "PGHOSTADDR", "127.0.0.2"],
  ["db/shop", "PGREQUIRESSL", "1"],
  ["/shop?host=/run/db&hostaddr=127.0.0.2", "PGREQUIRESSL", "1"],
  ["db/shop", "PGSSLMINPROTOCOLVERSION", "TLSv1.3"],
  ["/shop?host=/run/db", "PGREQUIREPEER", "operator"],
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
  ["db/shop?sslmode=require", { PGHOST: "db", PGPORT: "5432", PGSSLMODE: "require" }],
  ["127.0.0.1/shop", { PGHOSTADDR: "127.0.0.1" }],
  ["db:5432/shop?sslmode=require", { PGSERVICE: "billing" }],
  ["db/shop?sslmode=verify-full", { PGSSLROOTCERT: "system" }],
  ["db/shop?ssl=true", { PGREQUIRESSL: "1" }],
  ["db/shop?requiressl=1", { PGREQUIRESSL: "1" }],
  ["db/shop", { PGREQUIRESSL: "1", PGSSLMODE: "require" }],
  ["db/shop", { PGSSLMINPROTOCOLVERSION: "TLSv1.2" }],
  ["db/shop", { PGREQUIREPEER: "operator" }],
  ["db/shop?sslmode=disable", { PGSSLCRL: "/crl.pem", PGSSLMINPROTOCOLVERSION: "TLSv1.3" }],
  ["/shop?host=/run/db", { PGSSLROOTCERT: "/ca.pem", PGREQUIRESSL: "1" }],
] as const)("%s accepts variables that are obeyed, overridden or harmless", ([rest, env]) => {
  expect(() => parsePostgresUrl(`postgres://${rest}`, env)).not.toThrow();
});
