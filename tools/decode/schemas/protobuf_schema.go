package schemas

import (
	"context"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
)

// protobufSchema is a compiled file.
type protobufSchema struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types // resolves Any values and extensions
	// implicitEntries: the text has map<K, V> fields, whose entry types some serializers count in
	// the message indexes (Python's) and some do not (Java's).
	implicitEntries bool
}

func protobufDecoder(ctx context.Context, text string, references []source) (decoder, error) {
	const root = "(schema).proto"
	texts := map[string]string{root: text}
	for _, ref := range references {
		texts[ref.name] = ref.text
	}
	implicit := map[string]bool{} // written by one goroutine at a time: see MaxParallelism
	// Imports come from the references and the built-in files, never from disk.
	resolver := protocompile.ResolverFunc(func(name string) (protocompile.SearchResult, error) {
		text, ok := texts[name]
		if !ok {
			text, ok = builtInImport(name)
		}
		if !ok {
			return protocompile.SearchResult{}, fmt.Errorf("the import %.80q is not among the schema's references", name)
		}
		file, hasImplicit, err := parseProtobuf(name, text)
		implicit[name] = hasImplicit
		return protocompile.SearchResult{Proto: file}, err
	})
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(resolver), MaxParallelism: 1}
	files, err := compiler.Compile(ctx, root)
	if err != nil {
		return nil, err
	}
	s := &protobufSchema{file: files[0]}
	if s.types, err = typesOf(s.file); err != nil {
		return nil, err
	}
	// The indexes of a file that only re-exports another refer to that one.
	if imports := s.file.Imports(); s.file.Messages().Len() == 0 && imports.Len() == 1 && imports.Get(0).IsPublic {
		s.file = imports.Get(0).FileDescriptor
	}
	s.implicitEntries = implicit[s.file.Path()]
	return s.decode, nil
}

// parseProtobuf reads a file's text, or its descriptor in base64, which is what the serializers
// outside Java register and some registries return unchanged.
func parseProtobuf(name, text string) (file *descriptorpb.FileDescriptorProto, implicitEntries bool, err error) {
	file = &descriptorpb.FileDescriptorProto{}
	if b, err := base64.StdEncoding.DecodeString(text); err == nil && proto.Unmarshal(b, file) == nil {
		file.Name = &name
		reduceOptions(file.ProtoReflect())
		return file, false, nil
	}
	handler := reporter.NewHandler(nil)
	tree, err := parser.Parse(name, strings.NewReader(text), handler)
	if err != nil {
		return nil, false, err
	}
	result, err := parser.ResultFromAST(tree, false, handler)
	if err != nil {
		return nil, false, err
	}
	file = result.FileDescriptorProto()
	return file, reduceOptions(file.ProtoReflect()), nil
}

// reduceOptions removes custom options, which registries accept without their definitions, and
// applies `option map_entry`, which registries write and the compiler refuses. It reports whether
// the parser has generated an entry type.
func reduceOptions(m protoreflect.Message) (implicitEntries bool) {
	if field, ok := m.Interface().(*descriptorpb.FieldDescriptorProto); ok && field.JsonName == nil {
		field.JsonName = new(jsonName(field.GetName())) // the compiler takes missing names for conflicting ones
	}
	if options, ok := m.Interface().(*descriptorpb.MessageOptions); ok {
		implicitEntries = options.GetMapEntry()
		options.UninterpretedOption = slices.DeleteFunc(options.UninterpretedOption, func(o *descriptorpb.UninterpretedOption) bool {
			if o.Name[0].GetNamePart() != "map_entry" {
				return false
			}
			options.MapEntry = new(o.GetIdentifierValue() == "true")
			return true
		})
	}
	m.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Message() == nil:
		case field.Name() == "uninterpreted_option":
			list, kept := value.List(), 0
			for i := range list.Len() {
				option := list.Get(i).Message().Interface().(*descriptorpb.UninterpretedOption)
				if !slices.ContainsFunc(option.Name, (*descriptorpb.UninterpretedOption_NamePart).GetIsExtension) {
					list.Set(kept, list.Get(i))
					kept++
				}
			}
			list.Truncate(kept)
		case field.IsList():
			for i := range value.List().Len() {
				implicitEntries = reduceOptions(value.List().Get(i).Message()) || implicitEntries
			}
		default:
			implicitEntries = reduceOptions(value.Message()) || implicitEntries
		}
		return true
	})
	return implicitEntries
}

func jsonName(field string) string {
	words := strings.Split(field, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

// typesOf collects the types of a file and of all that it imports.
func typesOf(root protoreflect.FileDescriptor) (*dynamicpb.Types, error) {
	var files protoregistry.Files
	for queue := []protoreflect.FileDescriptor{root}; len(queue) > 0; queue = queue[1:] {
		file := queue[0]
		if _, err := files.FindFileByPath(file.Path()); err == nil {
			continue
		}
		if err := files.RegisterFile(file); err != nil {
			return nil, err
		}
		for i := range file.Imports().Len() {
			queue = append(queue, file.Imports().Get(i).FileDescriptor)
		}
	}
	return dynamicpb.NewTypes(&files), nil
}

func builtInImport(name string) (string, bool) {
	body, ok := builtInImports[name]
	if !ok {
		return "", false
	}
	folder := name[:strings.LastIndexByte(name, '/')]
	return fmt.Sprintf(`syntax = "proto3"; package %s; %s`, strings.ReplaceAll(folder, "/", "."), body), true
}

// builtInImports are the files that registries know without a reference, besides google/protobuf/*,
// reduced to their fields.
var builtInImports = map[string]string{
	"confluent/meta.proto": `message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; repeated Rule rules = 4; }
		message Rule { string name = 1; string doc = 2; string expr = 3; string sql = 4; }`,
	"confluent/type/decimal.proto": `message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"confluent/type/variant.proto": `message Variant { bytes metadata = 1; bytes value = 2; }`,
	"google/type/calendar_period.proto": `enum CalendarPeriod { CALENDAR_PERIOD_UNSPECIFIED = 0;
		DAY = 1; WEEK = 2; FORTNIGHT = 3; MONTH = 4; QUARTER = 5; HALF = 6; YEAR = 7; }`,
	"google/type/color.proto": `import "google/protobuf/wrappers.proto";
		message Color { float red = 1; float green = 2; float blue = 3; google.protobuf.FloatValue alpha = 4; }`,
	"google/type/date.proto": `message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/datetime.proto": `import "google/protobuf/duration.proto";
		message DateTime { int32 year = 1; int32 month = 2; int32 day = 3; int32 hours = 4; int32 minutes = 5; int32 seconds = 6;
			int32 nanos = 7; oneof time_offset { google.protobuf.Duration utc_offset = 8; TimeZone time_zone = 9; } }
		message TimeZone { string id = 1; string version = 2; }`,
	"google/type/dayofweek.proto": `enum DayOfWeek { DAY_OF_WEEK_UNSPECIFIED = 0;
		MONDAY = 1; TUESDAY = 2; WEDNESDAY = 3; THURSDAY = 4; FRIDAY = 5; SATURDAY = 6; SUNDAY = 7; }`,
	"google/type/decimal.proto":  `message Decimal { string value = 1; }`,
	"google/type/expr.proto":     `message Expr { string expression = 1; string title = 2; string description = 3; string location = 4; }`,
	"google/type/fraction.proto": `message Fraction { int64 numerator = 1; int64 denominator = 2; }`,
	"google/type/interval.proto": `import "google/protobuf/timestamp.proto";
		message Interval { google.protobuf.Timestamp start_time = 1; google.protobuf.Timestamp end_time = 2; }`,
	"google/type/latlng.proto":         `message LatLng { double latitude = 1; double longitude = 2; }`,
	"google/type/localized_text.proto": `message LocalizedText { string text = 1; string language_code = 2; }`,
	"google/type/money.proto":          `message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google/type/month.proto": `enum Month { MONTH_UNSPECIFIED = 0; JANUARY = 1; FEBRUARY = 2; MARCH = 3; APRIL = 4; MAY = 5; JUNE = 6;
		JULY = 7; AUGUST = 8; SEPTEMBER = 9; OCTOBER = 10; NOVEMBER = 11; DECEMBER = 12; }`,
	"google/type/phone_number.proto": `message PhoneNumber { message ShortCode { string region_code = 1; string number = 2; }
		oneof kind { string e164_number = 1; ShortCode short_code = 2; } string extension = 3; }`,
	"google/type/postal_address.proto": `message PostalAddress { int32 revision = 1; string region_code = 2; string language_code = 3;
		string postal_code = 4; string sorting_code = 5; string administrative_area = 6; string locality = 7; string sublocality = 8;
		repeated string address_lines = 9; repeated string recipients = 10; string organization = 11; }`,
	"google/type/quaternion.proto": `message Quaternion { double x = 1; double y = 2; double z = 3; double w = 4; }`,
	"google/type/timeofday.proto":  `message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
}
