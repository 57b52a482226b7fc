/**
 * Keeps calling a gateway, by plain GETs and by `skein.call`. It prints "CALLER HOST" for each answer,
 * and "failed …" for anything else.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { connect } from "skein";

const [gateway = "", count] = process.argv.slice(2);
const skein = await connect();

async function keep(name: string, call: () => Promise<unknown>): Promise<never> {
  for (;;) {
    const said = (host: unknown) => `${name} ${String(host)}`;
    console.log(await call().then(said, (error: unknown) => `failed ${said(error)}`));
    await sleep(50);
  }
}

async function get(): Promise<string> {
  const response = await fetch(`http://${gateway}/`);
  const text = await response.text();
  if (!response.ok) throw new Error(text);
  return text;
}

const gets = Array.from({ length: Number(count) - 1 }, (_, n) => keep(`get${n}`, get));
await Promise.all([...gets, keep("call", () => skein.call("where", null))]);
