"""Reads a graph as JSON from standard input, and writes what NetworkX computes for it.

The input has the list "vertices" and the list "edges" of [source, destination, weight]. The output
maps each question to one number per vertex, or to one list per source vertex for distances. A
distance is -1 if there is no path.
"""
import json
import sys

import networkx as nx
from networkx.algorithms.link_analysis.pagerank_alg import _pagerank_python as pagerank  # needs no SciPy

data = json.load(sys.stdin)
vertices = sorted(data["vertices"])
graph = nx.MultiDiGraph()
graph.add_nodes_from(vertices)
graph.add_weighted_edges_from(e for e in data["edges"] if e[0] in graph and e[1] in graph)
both = nx.MultiDiGraph(graph)
both.add_weighted_edges_from((b, a, w) for a, b, w in graph.edges(data="weight") if a != b)
simple = nx.Graph()
simple.add_nodes_from(vertices)
simple.add_edges_from((a, b) for a, b in graph.edges() if a != b)


def numbered(groups):
    number = {v: i + 1 for i, group in enumerate(sorted(groups, key=min)) for v in group}
    return [[number[v] for v in vertices]]


def summed(multigraph, weighted):
    """Returns the graph in which parallel edges are one edge with the sum of their weights."""
    out = nx.DiGraph()
    out.add_nodes_from(vertices)
    for a, b, w in multigraph.edges(data="weight"):
        out.add_edge(a, b, weight=out.get_edge_data(a, b, {"weight": 0})["weight"] + (w if weighted else 1))
    return out


answers = {
    "components": numbered(nx.weakly_connected_components(graph)),
    "communities": numbered(nx.community.label_propagation_communities(simple)),
}
for direction, g in {"out": graph, "in": graph.reverse(), "both": both}.items():
    for weight in [None, "weight"]:
        name = f"{direction} {weight or 'edges'}"
        lengths = dict(nx.shortest_path_length(g, weight=weight))
        answers["distance " + name] = [[lengths[a].get(b, -1) for b in vertices] for a in vertices]
        ranks = pagerank(summed(g, weight), tol=1e-12, max_iter=1000)
        answers["pagerank " + name] = [[ranks[v] for v in vertices]]
json.dump(answers, sys.stdout)
