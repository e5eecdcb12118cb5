package web

import (
	"net/http"
	"net/url"
	"strings"
	"time"

	"nodedb.internal/frontend-svc/internal/issuer"
	"nodedb.internal/services/auth/security"
	"nodedb.internal/services/base/clock"
	"nodedb.internal/services/base/dberr"
)

var errNoLogin = dberr.New(dberr.InvalidAuthorization, "the request has no credentials").
	WithHint("Send a user name and password (Basic), or an API key or a token from POST /v1/login (Bearer).")

func (c *call) authenticate() (*security.Login, error) {
	if name, password, ok := c.r.BasicAuth(); ok {
		return c.conn.Login(c.ctx, name, password)
	}
	if scheme, token, _ := strings.Cut(c.r.Header.Get("Authorization"), " "); strings.EqualFold(scheme, "Bearer") {
		if _, key := security.KeyName(token); key || issuer.IsToken(token) {
			return c.conn.Login(c.ctx, "", token)
		}
		return c.authenticateToken(token)
	}
	if cookie, err := c.r.Cookie(c.cookieName()); err == nil {
		return c.authenticateToken(cookie.Value)
	}
	if c.conn.CommonName() != "" {
		return c.conn.Login(c.ctx, "", "")
	}
	return nil, errNoLogin
}

func (c *call) authenticateToken(text string) (*security.Login, error) {
	t, ok := readToken(text, clock.Now())
	if !ok {
		return nil, errToken
	}
	return c.conn.Resume(c.ctx, t.user(), t.matchesAccount, errToken)
}

// cookieName returns the name of the login cookie. The name includes the port, because browsers
// share cookies among all ports of a host.
func (c *call) cookieName() string { return "nodedb" + (&url.URL{Host: c.r.Host}).Port() }

func (c *call) setCookie(token string, seconds int) {
	http.SetCookie(c.w, &http.Cookie{
		Name: c.cookieName(), Value: token, Path: "/v1/", MaxAge: seconds, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: c.r.TLS != nil || strings.HasPrefix(c.r.Header.Get("Origin"), "https:"),
	})
}

type credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Cookie   bool   `json:"cookie"`
}

type identity struct {
	User      string    `json:"user"`
	Superuser bool      `json:"superuser"`
	Expires   time.Time `json:"expires,omitzero"`
	Token     string    `json:"token,omitempty"`
}

func (c *call) serveLogin() error {
	var given credentials
	if err := c.decodeBody(&given); err != nil {
		return err
	}
	login, key, err := c.conn.ClientKey(c.ctx, given.User, given.Password)
	if err != nil {
		return err
	}
	id := identity{User: login.Role.Name, Superuser: login.Role.Superuser, Expires: clock.Now().Add(c.s.cfg.TokenLife).UTC().Truncate(time.Second)}
	if token := newToken(&login.Account, key, id.Expires); given.Cookie {
		c.setCookie(token, int(c.s.cfg.TokenLife/time.Second))
	} else {
		id.Token = token
	}
	c.out.writeJSON(id)
	return nil
}

func (c *call) serveLogout() error {
	c.setCookie("", -1)
	c.status = http.StatusNoContent
	return nil
}

func (c *call) getSession() error {
	c.out.writeJSON(identity{User: c.user.Name, Superuser: c.user.Superuser})
	return nil
}
