/** Local types for the parts of DBOS that the benchmark uses, and the ways to start it. */
import { poolSize, type Input } from "../lib/application.ts";
import { loadPeer } from "./install.ts";

export interface DbosSettings {
  readonly url: string;
  readonly schema: string;
  readonly queue: string;
  /** Each process that runs workflows needs its own. */
  readonly executorID?: string;
}

type Workflow<T> = (input: T) => Promise<unknown>;

interface Handle {
  getResult(): Promise<unknown>;
}

interface Dbos {
  setConfig(config: object): void;
  launch(): Promise<void>;
  registerWorkflow<T>(run: Workflow<T>, options: { name: string }): Workflow<T>;
  registerQueue(name: string, options: object): Promise<unknown>;
  startWorkflow<T>(run: Workflow<T>, options: object): (input: T) => Promise<Handle>;
  runStep(run: () => Promise<number>, options: { name: string }): Promise<number>;
}

interface DbosClient {
  enqueue(options: object, input: Input): Promise<Handle>;
  retrieveWorkflow(id: string): Handle;
}

interface Sdk {
  readonly DBOS: Dbos;
  readonly DBOSClient: { create(options: object): Promise<DbosClient> };
}

export const workflowName = "job";
const applicationName = "bench";

const loadSdk = () => loadPeer<Sdk>("@dbos-inc/dbos-sdk", ["DBOS", "DBOSClient"]);

/** Starts DBOS in this process, with one workflow. */
export async function launchDbos<T = Input>(
  settings: DbosSettings,
  runOf: (dbos: Dbos) => Workflow<T>,
) {
  const { DBOS: dbos } = await loadSdk();
  const workflow = dbos.registerWorkflow(runOf(dbos), { name: workflowName });
  const { executorID } = settings;
  dbos.setConfig({ ...databaseOf(settings), executorID, name: applicationName, logLevel: "error" });
  await dbos.launch();
  return { dbos, workflow };
}

export async function openDbosClient(settings: DbosSettings): Promise<DbosClient> {
  return (await loadSdk()).DBOSClient.create({ ...databaseOf(settings), applicationName });
}

function databaseOf({ url, schema }: DbosSettings) {
  return {
    systemDatabaseUrl: url,
    systemDatabaseSchemaName: schema,
    systemDatabasePoolSize: poolSize,
  };
}
