// Stands in for the service's database. Each record is a file, so writing one again changes nothing.
import { mkdir, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = process.env["DOCUMENTS_DIR"] ?? join(tmpdir(), "documents");

export async function save(customer: string, name: string, record: unknown): Promise<void> {
  await mkdir(join(root, customer), { recursive: true });
  await writeFile(join(root, customer, `${name}.json`), JSON.stringify(record));
}

export function removeCustomer(customer: string): Promise<void> {
  return rm(join(root, customer), { recursive: true, force: true });
}
