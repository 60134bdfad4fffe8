package raftd

import (
	"bytes"
	"encoding"
	"encoding/json"
	"reflect"
	"unicode/utf8"
)

var (
	marshalerType     = reflect.TypeOf((*json.Marshaler)(nil)).Elem()
	textMarshalerType = reflect.TypeOf((*encoding.TextMarshaler)(nil)).Elem()
)

// encode returns v as JSON. It rejects the values that package json would
// silently change.
func encode(v any) (json.RawMessage, error) {
	if isBytes(reflect.ValueOf(v)) {
		return nil, invalidArgument("a []byte would be sent as base64; pass a string or a json.RawMessage")
	}
	var buf bytes.Buffer
	encoder := json.NewEncoder(&buf)
	encoder.SetEscapeHTML(false)
	if err := encoder.Encode(v); err != nil {
		return nil, invalidArgument("%v", err)
	}
	text := bytes.TrimSuffix(buf.Bytes(), []byte("\n"))
	if !utf8.Valid(text) || (hasReplacement(text) && hasInvalidString(reflect.ValueOf(v))) {
		return nil, invalidArgument("a string must be UTF-8")
	}
	return text, nil
}

// decode stores text in v, unless v is nil. Its error has the given class.
func decode(text json.RawMessage, v any, class error) error {
	if v == nil {
		return nil
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(v); err != nil {
		return newError(class, "wrong_type", "%v", err)
	}
	return nil
}

// encodesItself reports whether package json leaves v to a method of v.
func encodesItself(v reflect.Value) bool {
	t := v.Type()
	if v.CanAddr() {
		t = reflect.PointerTo(t)
	}
	return t.Implements(marshalerType) || t.Implements(textMarshalerType)
}

// isBytes reports whether package json would encode v as base64.
func isBytes(v reflect.Value) bool {
	v = reflect.Indirect(v)
	return v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 && !encodesItself(v)
}

// hasReplacement reports whether text has U+FFFD, which package json writes in
// place of invalid UTF-8.
func hasReplacement(text []byte) bool {
	return bytes.Contains(text, []byte(`\ufffd`)) || bytes.Contains(text, []byte("\ufffd"))
}

// hasInvalidString reports whether a string that package json takes from v is
// not UTF-8.
func hasInvalidString(v reflect.Value) bool {
	if !v.IsValid() || encodesItself(v) {
		return false
	}
	switch v.Kind() {
	case reflect.String:
		return !utf8.ValidString(v.String())
	case reflect.Pointer, reflect.Interface:
		return hasInvalidString(v.Elem())
	case reflect.Slice, reflect.Array:
		for i := 0; i < v.Len(); i++ {
			if hasInvalidString(v.Index(i)) {
				return true
			}
		}
	case reflect.Map:
		for entry := v.MapRange(); entry.Next(); {
			if hasInvalidString(entry.Key()) || hasInvalidString(entry.Value()) {
				return true
			}
		}
	case reflect.Struct:
		for i := 0; i < v.NumField(); i++ {
			field := v.Type().Field(i)
			encoded := (field.IsExported() || field.Anonymous) && field.Tag.Get("json") != "-"
			if encoded && hasInvalidString(v.Field(i)) {
				return true
			}
		}
	}
	return false
}
