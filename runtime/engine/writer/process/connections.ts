/** Serves the writer process's connections to the network and main threads: schedules each command, and sends its results. */
import type { SocketKey } from "../../../base/process/private-socket.ts";
import { installMergeModules } from "../../config/merge-modules.ts";
import {
  type GroupCommand,
  restartExitCode,
  type StoreAnswer,
  type StoreCommand,
  type TransactAnswer,
  type TransactCommand,
} from "../messages.ts";
import { Scheduler } from "./scheduler.ts";
import type { StoreServer } from "./store-server.ts";

/** The sending end of a connection, as implemented by `FramePipe`. */
interface Pipe<Out> {
  send(message: Out): void;
  flush(done: () => void): void;
}

interface Connect {
  /** To the network thread. */
  toNode(take: (command: StoreCommand) => void): Pipe<StoreAnswer>;
  /** To the main thread. */
  toClients(key: SocketKey, take: (command: TransactCommand) => void): Pipe<TransactAnswer>;
}

/** Connects to the network thread now, and to the main thread once clients are admitted. */
export function serveConnections(server: StoreServer, connect: Connect): void {
  const connections: Connections = new Connections(
    server,
    connect,
    connect.toNode((command) => connections.takeOfNode(command)),
  );
}

class Connections {
  readonly #server: StoreServer;
  readonly #connect: Connect;
  readonly #turns = new Scheduler();
  readonly #node: Pipe<StoreAnswer>;
  #clients: Pipe<TransactAnswer> | null = null;

  constructor(server: StoreServer, connect: Connect, node: Pipe<StoreAnswer>) {
    this.#server = server;
    this.#connect = connect;
    this.#turns.kept = () => server.kept;
    this.#node = node;
  }

  takeOfNode(command: StoreCommand): void {
    this.#turns.add("node", () => this.#serveNode(command));
  }

  #serveNode(command: StoreCommand): void {
    const server = this.#server;
    const node = this.#node;
    if (command.type === "open") installMergeModules(command.options.mergeModules);
    const answer = server.carryOut(command);
    // Send the schema change first: the answer describes the node under the new schema.
    const followed = server.takeFollowed();
    if (followed !== null) node.send(followed);
    node.send(answer);
    const versions = server.carry();
    if (versions.length > 0) node.send({ type: "committed", versions });
    this.#sendNews();
    // `admit` can arrive twice: the parent may resend one that was meant for the previous process.
    if (command.type === "admit" && this.#clients === null) this.#admit(command.clientSocket);
    if (command.type === "close") node.flush(() => process.exit(0));
    else if (server.needsRestart) node.flush(() => process.exit(restartExitCode));
  }

  #sendNews(): void {
    if (this.#server.wantsRanges) this.#node.send({ type: "wantsRanges" });
    const history = this.#server.takeHistory();
    if (history !== null) this.#node.send({ type: "history", history });
    const claims = this.#server.takeClaims();
    if (claims !== null) this.#node.send({ type: "claims", claims });
  }

  #admit(key: SocketKey): void {
    this.#clients = this.#connect.toClients(key, (command) => {
      if (command.type === "withdraw") this.#server.withdraw(command.group, command.member);
      else this.#turns.add("client", () => this.#serveClients(command));
    });
    this.#clients.send({ type: "hello", groups: this.#server.committedGroups() });
  }

  #serveClients(command: Exclude<TransactCommand, { type: "withdraw" }>): void {
    const server = this.#server;
    switch (command.type) {
      case "group":
        this.#runGroup(command);
        return;
      case "fence":
        if (server.isClosed) return;
        this.#clients?.send({
          type: "fenced",
          id: command.id,
          ...server.fence(command.tables),
        });
        return;
      case "interruptMigration":
        server.interruptMigration();
        return;
      case "listen":
        server.listen(command.order, (changes, versions, commit) =>
          this.#clients?.send({ type: "changed", changes, versions, commit }),
        );
    }
  }

  #runGroup(command: GroupCommand): void {
    const { answer, committed } = this.#server.runGroup(command);
    // Answer the clients first: the node takes a while to process a version.
    this.#clients?.send(answer);
    this.#sendNews();
    if (command.members.every(({ replay }) => replay?.commits === false)) return;
    const followed = command.members[0]?.replay?.migration && this.#server.takeFollowed();
    if (followed) this.#node.send(followed);
    this.#node.send({ type: "committed", versions: committed });
  }
}
