// Draws an invoice from a template in the shop's own folder.

import { readFile } from "node:fs/promises";
import sharp from "sharp";
import type { Order } from "./db.ts";

export function totalOf({ cents }: Order): string {
  return `${(cents / 100).toFixed(2)} EUR`;
}

export async function drawInvoice(order: Order): Promise<Buffer> {
  const fields: Record<string, string | number> = { ...order, total: totalOf(order) };
  const template = await readFile("templates/invoice.svg", "utf8");
  const svg = template.replaceAll(/\{\{(\w+)\}\}/g, (_, name: string) =>
    String(fields[name]).replaceAll(/[<&]/g, (sign) => `&#${sign.charCodeAt(0)};`),
  );
  return sharp(Buffer.from(svg)).png().toBuffer();
}
