/**
 * The current graph of nodes in a disk's process. It is read from the process, because dead calls may have
 * changed it without a record.
 */
import { diskNode, fileNodeName, frontNode, growingNodeName, isParentNode } from './block-nodes.ts';
import { servedNode } from './export.ts';
import { type Qmp, QmpRefusal } from './qmp.ts';

interface Graph {
  readonly nodes: readonly { readonly id: number; readonly type: string; readonly name: string }[];
  readonly edges: readonly {
    readonly parent: number;
    readonly child: number;
    readonly name: string;
    readonly perm: readonly string[];
  }[];
}

/** The name of the node of a disk's own image, after the disk has received this number of new images. */
export function leafNodeName(generation: number): string {
  return generation === 0 ? diskNode : `${diskNode}-${generation}`;
}

/** The number of new images that a disk had received when this node became its own; -1 for other nodes. */
export function generationOf(node: string): number {
  if (node === diskNode) return 0;
  const number = new RegExp(`^${diskNode}-([0-9]+)$`).exec(node)?.[1];
  return number === undefined ? -1 : Number(number);
}

/** The node of a disk's own image. */
export async function topNode(qmp: Qmp): Promise<string> {
  const [top = diskNode] = await listChainNodes(qmp);
  return top;
}

/** The node to serve: the current one, or the last one if none is served now. */
export async function nodeToServe(qmp: Qmp): Promise<string> {
  const served = await servedNode(qmp);
  if (served !== undefined) return served;
  if (await hasFront(qmp)) return frontNode;
  return leafNodeName(Math.max(0, ...(await listImageNodes(qmp)).map(generationOf)));
}

/** Whether a process serves the front node. Processes of earlier versions serve the image itself. */
export async function hasFront(qmp: Qmp): Promise<boolean> {
  return (await listNodeNames(qmp)).includes(frontNode);
}

/** The nodes of a disk's images, from its own to the root. */
export async function listChainNodes(qmp: Qmp, served?: string): Promise<readonly string[]> {
  const { nodes, edges } = await readGraph(qmp);
  const chain: string[] = [];
  for (let next: string | undefined = served ?? (await nodeToServe(qmp)); next !== undefined;) {
    const name: string = next;
    // While a job works on images, QEMU inserts a filter above them.
    const isImage = !name.startsWith('#') && name !== frontNode;
    if (isImage) chain.push(name);
    const parent = nodes.find((node) => node.type === 'block-driver' && node.name === name)?.id;
    const below = edges.filter((each) => each.parent === parent);
    const edge =
      below.find((each) => each.name === 'backing') ??
      (isImage ? undefined : below.find((each) => each.name === 'file'));
    next = nodes.find(({ id }) => id === edge?.child)?.name;
  }
  return chain;
}

/** The nodes of all open images, including those that the disk does not use. A dead call may have opened only the file of one. */
export async function listImageNodes(qmp: Qmp): Promise<readonly string[]> {
  const names = (await listNodeNames(qmp)).map((name) => name.replace(/-(file|growing)$/, ''));
  return [...new Set(names)].filter((name) => generationOf(name) >= 0 || isParentNode(name));
}

/** Whether the process may write to an image. After a failed flush, QEMU keeps that right for an image that was frozen. */
export async function mayWrite(qmp: Qmp, node: string): Promise<boolean> {
  const { nodes, edges } = await readGraph(qmp);
  const id = nodes.find(({ type, name }) => type === 'block-driver' && name === node)?.id;
  return edges.some(({ parent, perm }) => parent === id && perm.includes('write'));
}

async function listNodeNames(qmp: Qmp): Promise<readonly string[]> {
  return (await readGraph(qmp)).nodes.filter(({ type }) => type === 'block-driver').map(({ name }) => name);
}

/** QEMU 7.2 has no other command that shows the order of a chain. */
async function readGraph(qmp: Qmp): Promise<Graph> {
  return (await qmp.execute('x-debug-query-block-graph')) as Graph;
}

/** A node, as query-named-block-nodes describes it (qapi/block-core.json of QEMU). */
interface Node {
  readonly 'node-name': string;
  readonly image: { readonly 'virtual-size': number };
}

/**
 * The virtual size of a node in bytes; 0 if it does not exist. QEMU describes each node with all nodes below it, and
 * serves no requests meanwhile. That takes long for a long chain, so frequent calls must not ask.
 */
export async function sizeOfNode(qmp: Qmp, name: string): Promise<number> {
  const nodes = (await qmp.execute('query-named-block-nodes', { flat: true })) as readonly Node[];
  return nodes.find((node) => node['node-name'] === name)?.image['virtual-size'] ?? 0;
}

/** Closes an image without children. Skips those of its nodes that are not open. */
export async function closeImage(qmp: Qmp, node: string): Promise<void> {
  for (const name of [node, fileNodeName(node), growingNodeName(node)]) {
    try {
      await qmp.execute('blockdev-del', { 'node-name': name });
    } catch (error) {
      if (!(error instanceof QmpRefusal)) throw error;
    }
  }
}
