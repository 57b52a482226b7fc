import { expect, test } from "vitest";
import { secretsIn } from "./secret-variables.ts";

const valuesIn = (name: string, value: string) => [
  ...new Set(secretsIn({ [name]: value }).map(([, secret]) => secret)),
];

test.each([
  ["STRIPE_KEY", "invented-1"],
  ["PGPASSWORD", "invented-1"],
  ["MYSQL_PWD", "invented-1"],
  ["npm_config__authToken", "invented-1"],
  ["SECRET_KEY_BASE", "12345678901234567890"],
  ["AWS_SECRET_ACCESS_KEY", "/inVentedKey/0123456789abcDEF"],
])("%s=%s is a secret", (name, value) => {
  expect(valuesIn(name, `${value}\n`)).toEqual([value]);
});

test.each([
  ["PWD", "/srv/myShopCheckout"],
  ["OLDPWD", "/srv/shop/app"],
  ["API_KEY", "short"],
  ["USE_TOKEN", "false"],
  ["TOKEN_TTL_MS", "86400000"],
  ["TOKEN_URL", "https://login.test/token"],
  ["TOKENIZER_MODEL", "bert-base-uncased"],
  ["COOKIE_DOMAIN", "shop.test"],
  ["STRIPE_PUBLISHABLE_KEY", "invented-1"],
  ["GOOGLE_APPLICATION_CREDENTIALS", "/etc/Shop/key.json"],
  ["TLS_KEY", "C:\\keys\\shop"],
  ["DB_PASSWORD", "/run/secrets/db"],
  ["POSTGRES_PASSWORD", "postgres"],
  ["DATABASE_URL", "postgres://postgres:postgres@db/shop"],
  ["REGISTRY", "http://registry.test:8080/@scope/name"],
])("%s=%s is not a secret", (name, value) => {
  expect(valuesIn(name, value)).toEqual([]);
});

test.each([
  ["postgres://shop:made%2Fup-1@db:5432/shop", ["made%2Fup-1", "made/up-1"]],
  ["postgres://shop:m/de@up%-1@db/shop", ["m/de@up%-1"]],
  ["redis://:invented-1@a,redis://:invented-2@b", ["invented-1", "invented-2"]],
  ["amqp://shop:tiny@broker", ["shop:tiny"]],
  ["jdbc:postgresql://db/shop?user=shop&password=invented-1&ssl=true", ["invented-1"]],
])("the password of %s is a secret, whatever the variable's name", (url, passwords) => {
  expect(valuesIn("UPSTREAM", url)).toEqual(passwords);
});
