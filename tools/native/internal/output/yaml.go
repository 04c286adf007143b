package output

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"gopkg.in/yaml.v3"

	"barnabas/tools/input/yamlfile"
)

// asYAML converts from JSON, so that both formats have the same fields in the same order.
func asYAML(w io.Writer, d any) error {
	text, err := AsJSON(d, true)
	if err != nil {
		return err
	}
	tokens := json.NewDecoder(bytes.NewReader(text))
	tokens.UseNumber()
	node, err := nextNode(tokens)
	if err != nil {
		return err
	}
	e := yaml.NewEncoder(w)
	e.SetIndent(2)
	if err := e.Encode(node); err != nil {
		return err
	}
	return e.Close()
}

// nextNode converts one JSON value. The YAML parser cannot do that: it refuses characters such as
// DEL, which JSON does not escape.
func nextNode(tokens *json.Decoder) (*yaml.Node, error) {
	token, err := tokens.Token()
	if err != nil {
		return nil, err
	}
	switch token := token.(type) {
	case json.Delim:
		node := &yaml.Node{Kind: yaml.SequenceNode}
		if token == '{' {
			node.Kind = yaml.MappingNode
		}
		for tokens.More() {
			child, err := nextNode(tokens)
			if err != nil {
				return nil, err
			}
			node.Content = append(node.Content, child)
		}
		_, err := tokens.Token() // the closing bracket
		return node, err
	case string:
		return yamlfile.String(token), nil
	case json.Number:
		number := token.String()
		if !strings.Contains(number, ".") { // in YAML 1.1, an exponent needs a point before it
			number = strings.Replace(number, "e", ".0e", 1)
		}
		return &yaml.Node{Kind: yaml.ScalarNode, Value: number}, nil
	case nil:
		return &yaml.Node{Kind: yaml.ScalarNode, Value: "null"}, nil
	}
	return &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token)}, nil
}
