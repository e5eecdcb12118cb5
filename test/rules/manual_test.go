package rules

import (
	"encoding/json"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// page is a Markdown file. Its path is relative to the root of the repository.
type page struct{ path, text string }

type codeBlock struct{ language, text string }

var (
	fence    = regexp.MustCompile("(?ms)^```(\\w*)\n(.*?)^```$")
	codeSpan = regexp.MustCompile("`[^`]*`")
	link     = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading  = regexp.MustCompile(`(?m)^#+ (.*)$`)
)

func readPage(t *testing.T, root, name string) page {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(root, name))
	if err != nil {
		t.Fatal(err)
	}
	return page{name, string(text)}
}

func (p page) codeBlocks() (blocks []codeBlock) {
	for _, m := range fence.FindAllStringSubmatch(p.text, -1) {
		blocks = append(blocks, codeBlock{m[1], m[2]})
	}
	return blocks
}

// target is the destination of a relative link. Its file is relative to the root of the repository.
type target struct{ file, anchor string }

func (p page) relativeLinks() (targets []target) {
	prose := codeSpan.ReplaceAllString(fence.ReplaceAllString(p.text, ""), "")
	for _, m := range link.FindAllStringSubmatch(prose, -1) {
		switch file, anchor, _ := strings.Cut(m[1], "#"); {
		case strings.Contains(file, "://"):
		case file == "":
			targets = append(targets, target{p.path, anchor})
		default:
			targets = append(targets, target{path.Join(path.Dir(p.path), file), anchor})
		}
	}
	return targets
}

var notInAnchor = regexp.MustCompile(`[^\pL\pN_ -]`)

// hasAnchor reports whether a heading has this anchor, by GitHub's rule for deriving anchors.
func (p page) hasAnchor(anchor string) bool {
	headings := heading.FindAllStringSubmatch(fence.ReplaceAllString(p.text, ""), -1)
	return slices.ContainsFunc(headings, func(m []string) bool {
		return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(m[1]), ""), " ", "-") == anchor
	})
}

// pagesInReadingOrder returns the README, and then the pages that the manual's indexes list.
func pagesInReadingOrder(t *testing.T) []page {
	dir := root(t)
	pages := []page{readPage(t, dir, "README.md")}
	for _, name := range []string{"docs/README.md", "docs/internals/decisions/README.md"} {
		index := readPage(t, dir, name)
		// Only the tables give the order. The text above them links to pages too.
		_, index.text, _ = strings.Cut(index.text, "\n|")
		for _, to := range index.relativeLinks() {
			pages = append(pages, readPage(t, dir, to.file))
		}
	}
	return pages
}

// allPages returns the README, CONTRIBUTING.md and every page under docs.
func allPages(t *testing.T) []page {
	dir := root(t)
	pages := []page{readPage(t, dir, "README.md"), readPage(t, dir, "CONTRIBUTING.md")}
	err := fs.WalkDir(os.DirFS(dir), "docs", func(name string, _ fs.DirEntry, err error) error {
		if strings.HasSuffix(name, ".md") {
			pages = append(pages, readPage(t, dir, name))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return pages
}

func TestLinksAndAnchorsExist(t *testing.T) {
	dir := root(t)
	for _, p := range allPages(t) {
		for _, to := range p.relativeLinks() {
			if _, err := os.Stat(filepath.Join(dir, to.file)); err != nil {
				t.Errorf("%s links to %s, which does not exist", p.path, to.file)
			} else if to.anchor != "" && !readPage(t, dir, to.file).hasAnchor(to.anchor) {
				t.Errorf("%s links to %s#%s, but that page has no such heading", p.path, to.file, to.anchor)
			}
		}
	}
}

// A page that the index omits is hard to find, and its examples would not be tested.
func TestIndexListsEveryPage(t *testing.T) {
	listed := pagesInReadingOrder(t)
	for _, p := range allPages(t) {
		if p.path != "docs/README.md" && !slices.Contains(listed, p) {
			t.Errorf("%s is missing from the index in docs/README.md", p.path)
		}
	}
}

// sourcePath is a code span that names a file or a directory of the repository.
var sourcePath = regexp.MustCompile("`((?:services|[a-z]+-svc|cmd|test|client|proto|\\.ci)/[a-z0-9_./-]+)`")

func TestSourcePathsInPagesExist(t *testing.T) {
	dir := root(t)
	for _, p := range allPages(t) {
		for _, m := range sourcePath.FindAllStringSubmatch(p.text, -1) {
			if _, err := os.Stat(filepath.Join(dir, m[1])); err != nil {
				t.Errorf("%s mentions %s, which does not exist", p.path, m[1])
			}
		}
	}
}

var pagePath = regexp.MustCompile(`\bdocs/[a-z0-9/-]+\.md\b`)

// Comments and messages refer to pages of the manual by their path.
func TestPagePathsInCodeExist(t *testing.T) {
	dir := root(t)
	for _, p := range packages(t) {
		files, err := filepath.Glob(filepath.Join(p.Dir, "*.go"))
		if err != nil {
			t.Fatal(err)
		}
		for _, file := range files {
			for _, name := range pagePath.FindAllString(readPage(t, "", file).text, -1) {
				if _, err := os.Stat(filepath.Join(dir, name)); err != nil {
					t.Errorf("%s mentions %s, which does not exist", file, name)
				}
			}
		}
	}
}

func TestDependenciesAreDocumented(t *testing.T) {
	const name = "docs/internals/dependencies.md"
	dir := root(t)
	documented := readPage(t, dir, name).text
	files, err := filepath.Glob(filepath.Join(dir, "*", "go.mod"))
	if err != nil || len(files) == 0 {
		t.Fatalf("found no go.mod files: %v", err)
	}
	for _, file := range files {
		var module struct {
			Require []struct {
				Path     string
				Indirect bool
			}
		}
		out, err := exec.Command("go", "mod", "edit", "-json", file).Output()
		if err == nil {
			err = json.Unmarshal(out, &module)
		}
		if err != nil {
			t.Fatalf("read %s: %v", file, err)
		}
		for _, r := range module.Require {
			if !r.Indirect && !strings.HasPrefix(r.Path, prefix) && !strings.Contains(documented, "`"+r.Path+"`") {
				t.Errorf("%s requires %s, which %s does not list", file, r.Path, name)
			}
		}
	}
}
