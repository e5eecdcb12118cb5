package archive

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// bucket is a Store that keeps its files under a prefix in an S3 bucket.
type bucket struct {
	client       *minio.Client
	name, prefix string
}

// openS3 opens the store at place, which has the form bucket/prefix. Credentials come only from
// AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
func openS3(place, endpoint string) (Store, error) {
	name, prefix, _ := strings.Cut(place, "/")
	if name == "" {
		return nil, errors.New("s3:// needs a bucket: s3://bucket/prefix")
	}
	if os.Getenv("AWS_ACCESS_KEY_ID") == "" || os.Getenv("AWS_SECRET_ACCESS_KEY") == "" {
		return nil, errors.New("s3:// needs credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY")
	}
	endpoint = cmp.Or(endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"), "https://s3.amazonaws.com")
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" || strings.Trim(u.Path, "/") != "" {
		return nil, fmt.Errorf("endpoint %q is not a URL such as https://s3.example.com", endpoint)
	}
	c, err := minio.New(u.Host, &minio.Options{
		Creds:  credentials.NewStaticV4(os.Getenv("AWS_ACCESS_KEY_ID"), os.Getenv("AWS_SECRET_ACCESS_KEY"), os.Getenv("AWS_SESSION_TOKEN")),
		Secure: u.Scheme == "https",
		Region: cmp.Or(os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION")),
	})
	if err != nil {
		return nil, err
	}
	return &bucket{client: c, name: name, prefix: strings.Trim(prefix, "/")}, nil
}

func (b *bucket) key(name string) string { return path.Join(b.prefix, name) }

// wrapError adds the object's URL to err, and converts a missing object to fs.ErrNotExist.
func (b *bucket) wrapError(err error, name string) error {
	switch {
	case err == nil:
		return nil
	case minio.ToErrorResponse(err).Code == minio.NoSuchKey:
		err = fs.ErrNotExist
	}
	return fmt.Errorf("s3://%s/%s: %w", b.name, b.key(name), err)
}

func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	o, err := b.client.GetObject(ctx, b.name, b.key(name), minio.GetObjectOptions{})
	if err != nil {
		return nil, b.wrapError(err, name)
	}
	defer o.Close()
	content, err := io.ReadAll(o)
	return content, b.wrapError(err, name)
}

func (b *bucket) Size(ctx context.Context, name string) (int64, error) {
	o, err := b.client.StatObject(ctx, b.name, b.key(name), minio.StatObjectOptions{})
	if err = b.wrapError(err, name); errors.Is(err, fs.ErrNotExist) {
		return 0, nil
	}
	return o.Size, err
}

func (b *bucket) Put(ctx context.Context, name string, content []byte) error {
	_, err := b.client.PutObject(ctx, b.name, b.key(name), bytes.NewReader(content), int64(len(content)),
		minio.PutObjectOptions{ContentType: "application/octet-stream", DisableMultipart: true})
	return b.wrapError(err, name)
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.wrapError(b.client.RemoveObject(ctx, b.name, b.key(name), minio.RemoveObjectOptions{}), name)
}

func (b *bucket) List(ctx context.Context, dir string) ([]string, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var names []string
	for o := range b.client.ListObjects(ctx, b.name, minio.ListObjectsOptions{Prefix: b.key(dir) + "/"}) {
		if o.Err != nil {
			return nil, b.wrapError(o.Err, dir)
		}
		if !strings.HasSuffix(o.Key, "/") { // A trailing slash marks a folder.
			names = append(names, path.Base(o.Key))
		}
	}
	slices.Sort(names)
	return names, nil
}
