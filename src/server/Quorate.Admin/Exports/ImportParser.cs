using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Quorate.Admin.Plans;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>Reads the file of <see cref="ExportWriter"/>, a range response in JSON, or the export of Consul.</summary>
/// <param name="joinedLines">A temporary file in which the lines of a value are collected.</param>
internal sealed class ImportParser(JsonTokenReader json, ImportFile file, Stream joinedLines, int maxValueBytes)
{
    /// <summary>
    /// The limit for a value that is given as an array of lines. No member accepts a larger request, whatever its
    /// --max-request-bytes is.
    /// </summary>
    private const int MaxValueBytes = 2047 << 20;

    private const string Expected = "import reads the output of `etcdctl export` or `etcdctl get -w json`";

    /// <summary>The namespace and the partition of a key of Consul that names none.</summary>
    private const string ConsulDefault = "default";

    private readonly HashSet<string> _pairFields = [];
    private bool _hasValues;
    private ExportSummary? _summary;

    /// <param name="createScratch">Creates the empty streams that hold copies of the input; by default, temporary files.</param>
    /// <exception cref="InvalidDataException">The input is invalid. The message begins with the line number.</exception>
    public static ImportFile Parse(Stream input, int maxTokenBytes = JsonTokenReader.MaxTokenBytes,
        int maxValueBytes = MaxValueBytes, Func<Stream>? createScratch = null)
    {
        createScratch ??= KeyValueTempFile.CreateTemporaryFile;
        var file = new ImportFile(createScratch());
        try
        {
            using var json = new JsonTokenReader(input, maxTokenBytes, createScratch) { Expected = Expected };
            using Stream joinedLines = createScratch();
            new ImportParser(json, file, joinedLines, maxValueBytes).ReadFile();
            file.Complete();
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    /// <summary>
    /// Whether a line is a warning or the password prompt, which etcdctl may print even if the command succeeds.
    /// </summary>
    public static bool IsWarningOrPrompt(string line) => line == "Password:"
        || line.StartsWith("Warning: ", StringComparison.Ordinal)
        || line.StartsWith("{\"level\":\"warn\",", StringComparison.Ordinal);

    /// <summary>
    /// Reads the whole input. A file that was saved from a terminal, or with 2>&amp;1, also has the messages of etcdctl. They are
    /// skipped only before and after the JSON, which must still be complete. Any other text, an error message included, is
    /// refused.
    /// </summary>
    private void ReadFile()
    {
        try
        {
            SkipMessages();
            ReadDocument();
            SkipMessages();
            Require((_summary?.Count ?? file.Count) == file.Count, $"the line \"{_summary}\" does not match the file, which has "
                + $"{file.Count}; if you have added or removed keys on purpose, delete that line");
            Require(json.Read() == JsonTokenType.None, "expected the end of the file");
        }
        catch (OutOfMemoryException)
        {
            throw json.Invalid("there is not enough memory to read this key and its value");
        }
    }

    /// <summary>
    /// Skips the warnings and prompts of etcdctl, and the one summary line of "export". The summary is printed last, but may
    /// precede the JSON in the file, because standard error and standard output can arrive out of order.
    /// </summary>
    private void SkipMessages()
    {
        while (json.SkipMessage(line => IsWarningOrPrompt(line) || (_summary is null && ExportSummary.Parse(line) is not null))
            is { } skipped)
        {
            _summary ??= ExportSummary.Parse(skipped);
        }
    }

    private void ReadDocument()
    {
        JsonTokenType first = json.Next();
        if (first == JsonTokenType.StartArray)
        {
            ReadConsulPairs();
            return;
        }

        Require(first == JsonTokenType.StartObject, $"expected a JSON object; {Expected}");
        HashSet<string> fields = [];
        long count = 0;
        while (NextField(fields) is { } name)
        {
            switch (name)
            {
                case "prefix" or "prefixBase64":
                    file.Prefix = json.ReadBytes(name, isBase64: name != "prefix");
                    break;
                case "keys" or "kvs":
                    file.IsResponse = name == "kvs";
                    ReadPairs(file.IsResponse);
                    break;
                case "header":
                    json.SkipValue();
                    break;
                case "more":
                    file.IsPartial = ReadBoolean(name);
                    break;
                case "count":
                    count = ReadNumber(name);
                    break;
                default:
                    throw json.Invalid($"unknown field {GoText.Quote(name)}; {Expected}");
            }
        }

        // The output of "get -w json" for an empty range has only the field "header", so that field is enough.
        Require(fields.Contains("keys") || fields.Contains("header"), $"the field \"keys\" is missing; {Expected}");
        file.IsPartial |= count > file.Count;
    }

    private void ReadPairs(bool isResponse)
    {
        Require(json.Next() == JsonTokenType.StartArray, "expected an array of keys");
        while (json.Next() is not JsonTokenType.EndArray and var token)
        {
            Require(token == JsonTokenType.StartObject, "expected an object with a key and a value");
            int line = json.Line;
            file.Add(ReadPair(isResponse), line);
        }

        // A response for only the keys has empty values, which some tools print and others omit. If no key has a value,
        // importing the file could therefore erase values that were merely left out.
        Require(_hasValues || file.Count == 0,
            "no key has a value, as after `get --keys-only`; if all values are really empty, use `etcdctl export`");
    }

    /// <summary>
    /// Reads the rest of what "consul kv export" prints. Its keys are text and its values base64, and only the field "flags"
    /// tells it from an array whose values are text. etcd has no place for those flags. Consul Enterprise adds a namespace and a
    /// partition, which can be dropped only if all keys have the same.
    /// </summary>
    private void ReadConsulPairs()
    {
        const string Problem = $"expected a JSON object, or the key, flags and value of `consul kv export`; {Expected}";
        (string Namespace, string Partition)? first = null;
        while (json.Next() is not JsonTokenType.EndArray and var token)
        {
            Require(token == JsonTokenType.StartObject, Problem);
            (int line, var pair) = (json.Line, new KeyValue());
            (string Namespace, string Partition) place = (ConsulDefault, ConsulDefault);
            _pairFields.Clear();
            while (NextField(_pairFields) is { } name)
            {
                switch (name)
                {
                    case "key":
                        pair.Key = json.ReadBytes(name, isBase64: false);
                        break;
                    case "value":
                        pair.Value = json.ReadBytes(name, isBase64: true);
                        break;
                    case "flags":
                        json.SkipValue();
                        break;
                    case "namespace":
                        place.Namespace = ReadConsulName(name);
                        break;
                    case "partition":
                        place.Partition = ReadConsulName(name);
                        break;
                    default:
                        throw json.Invalid(Problem);
                }
            }

            Require(_pairFields.Contains("flags") && _pairFields.Contains("value") && !pair.Key.IsEmpty, Problem);
            first ??= place;
            Require(place == first, "the keys are from more than one namespace or partition of Consul, which etcd cannot keep "
                + "apart; export each by itself");
            file.Add(pair, line);
        }

        // An empty array is too little evidence of an export, and with --delete it would erase the prefix.
        Require(file.Count > 0, Problem);
    }

    private string ReadConsulName(string field) =>
        json.ReadBytes(field, isBase64: false) is { IsEmpty: false } name ? name.ToStringUtf8() : ConsulDefault;

    private KeyValue ReadPair(bool isResponse)
    {
        var pair = new KeyValue();
        _pairFields.Clear();
        while (NextField(_pairFields) is { } name)
        {
            switch (name)
            {
                case "key" or "keyBase64":
                    pair.Key = json.ReadBytes(name, isResponse || name != "key");
                    break;
                case "value" or "valueBase64":
                    pair.Value = json.ReadBytes(name, isResponse || name != "value");
                    break;
                case "lines":
                    pair.Value = ReadLines();
                    break;
                case "leased":
                    pair.Lease = ReadBoolean(name) ? PlanStep.ForeignLease : 0;
                    break;
                case "lease" when isResponse:
                    // Only whether the ID is 0 matters. It is not parsed, because tools that treat numbers as doubles may
                    // have rounded it or given it an exponent.
                    Require(json.Next() is JsonTokenType.Number or JsonTokenType.String, "\"lease\" must be a number");
                    pair.Lease = json.Text == "0" ? 0 : PlanStep.ForeignLease;
                    break;
                case "create_revision" or "createRevision" or "mod_revision" or "modRevision" or "version" when isResponse:
                    json.SkipValue();
                    break;
                default:
                    throw json.Invalid($"unknown field {GoText.Quote(name)}");
            }
        }

        bool hasValue = _pairFields.Contains("value");
        Require(!pair.Key.IsEmpty, "the key is missing or empty");
        Require(hasValue || isResponse, "the value is missing");
        _hasValues |= !isResponse || !pair.Value.IsEmpty;
        return pair;
    }

    /// <summary>Returns the name of an object's next field; null at its end.</summary>
    /// <param name="seen">The object's earlier fields. Other spellings, such as "keyBase64", are recorded as "key".</param>
    private string? NextField(HashSet<string> seen)
    {
        if (json.Next() == JsonTokenType.EndObject)
        {
            return null;
        }

        string given = json.Text;
        string plain = given switch
        {
            "prefixBase64" => "prefix",
            "kvs" => "keys",
            "keyBase64" => "key",
            "valueBase64" or "lines" => "value",
            _ => given,
        };
        return seen.Add(plain) ? given : throw json.Invalid($"\"{plain}\" is given twice");
    }

    /// <summary>
    /// Reads an array of lines, and joins them with line feeds. They are collected on disk until the array ends, so that an array
    /// that is too long can be refused without holding it in memory.
    /// </summary>
    private ByteString ReadLines()
    {
        const string Problem = "\"lines\" must be an array of strings";
        Require(json.Next() == JsonTokenType.StartArray, Problem);
        int firstLine = json.Line;
        joinedLines.Position = 0;
        while (json.Next() is not JsonTokenType.EndArray and var token)
        {
            Require(token == JsonTokenType.String, Problem);
            if (joinedLines.Position + json.Bytes.Length > maxValueBytes)
            {
                throw json.Invalid($"the value that begins in line {firstLine} is longer than {maxValueBytes >> 20} MiB, "
                    + "which is the limit of an import");
            }

            joinedLines.Write(json.Bytes.Span);
            joinedLines.WriteByte((byte)'\n');
        }

        // No line feed follows the last line.
        byte[] value = new byte[Math.Max(0, joinedLines.Position - 1)];
        joinedLines.Position = 0;
        joinedLines.ReadExactly(value);
        return UnsafeByteOperations.UnsafeWrap(value);
    }

    private bool ReadBoolean(string name) => json.Next() switch
    {
        JsonTokenType.True => true,
        JsonTokenType.False => false,
        _ => throw json.Invalid($"\"{name}\" must be true or false"),
    };

    /// <summary>Reads an integer. It may also be in quotes, because the JSON gateway writes numbers as strings.</summary>
    private long ReadNumber(string name) => json.Next() is JsonTokenType.Number or JsonTokenType.String
        && long.TryParse(json.Text, NumberStyles.Float, CultureInfo.InvariantCulture, out long number) ? number
        : throw json.Invalid($"\"{name}\" must be an integer");

    private void Require(bool condition, string problem)
    {
        if (!condition)
        {
            throw json.Invalid(problem);
        }
    }
}
