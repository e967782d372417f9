package objects

import (
	"errors"
	"net/url"
)

func openBucket(*url.URL, Access) (Store, error) { return nil, errors.ErrUnsupported }
