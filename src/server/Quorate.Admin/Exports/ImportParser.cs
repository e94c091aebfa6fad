using System.Globalization;
using System.Text.Json;
using Google.Protobuf;
using Quorate.Admin.Undo;
using Quorate.CommandLine;
using Quorate.Protocol.KeyValues;

namespace Quorate.Admin.Exports;

/// <summary>Reads the file of <see cref="ExportWriter"/>, or a range response as "etcdctl get -w json" prints it.</summary>
internal sealed class ImportParser(JsonTokens json, ImportFile file)
{
    private const string Expected = "import reads the output of `etcdctl export` or `etcdctl get -w json`";

    private readonly HashSet<string> _pairFields = [];
    private bool _hasValues;

    /// <exception cref="InvalidDataException">The input is invalid. The message begins with the line.</exception>
    public static ImportFile Parse(Stream input)
    {
        var file = new ImportFile();
        try
        {
            using var json = new JsonTokens(input);
            new ImportParser(json, file).ReadDocument();
            file.Complete();
            return file;
        }
        catch
        {
            file.Dispose();
            throw;
        }
    }

    private void ReadDocument()
    {
        Require(json.Next() == JsonTokenType.StartObject, $"expected a JSON object; {Expected}");
        HashSet<string> fields = [];
        long count = 0;
        while (NextField(fields) is { } name)
        {
            switch (name)
            {
                case "prefix" or "prefixBase64":
                    file.Prefix = ReadBytes(name, isBase64: name != "prefix");
                    break;
                case "keys" or "kvs":
                    ReadPairs(isResponse: name == "kvs");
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

        // A response for an empty range has only a header.
        Require(fields.Contains("keys") || fields.Contains("header"), $"the field \"keys\" is missing; {Expected}");
        Require(json.Read() == JsonTokenType.None, "expected the end of the file");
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

        // A response omits empty values, so it looks the same as one without values.
        Require(_hasValues || file.Count == 0,
            "no key has a value, as after `get --keys-only`; if all values are really empty, use `etcdctl export`");
    }

    private KeyValue ReadPair(bool isResponse)
    {
        var pair = new KeyValue();
        _pairFields.Clear();
        while (NextField(_pairFields) is { } name)
        {
            switch (name)
            {
                case "key" or "keyBase64":
                    pair.Key = ReadBytes(name, isResponse || name != "key");
                    break;
                case "value" or "valueBase64":
                    pair.Value = ReadBytes(name, isResponse || name != "value");
                    break;
                case "lines":
                    pair.Value = ReadLines();
                    break;
                case "leased":
                    pair.Lease = ReadBoolean(name) ? UndoStep.ForeignLease : 0;
                    break;
                case "lease" when isResponse:
                    // Tools that parse numbers as doubles round the ID, or give it an exponent.
                    Require(json.Next() is JsonTokenType.Number or JsonTokenType.String, "\"lease\" must be a number");
                    pair.Lease = json.Text == "0" ? 0 : UndoStep.ForeignLease;
                    break;
                case "create_revision" or "mod_revision" or "version" when isResponse:
                    json.SkipValue();
                    break;
                default:
                    throw json.Invalid($"unknown field {GoText.Quote(name)}");
            }
        }

        bool hasValue = _pairFields.Contains("value");
        Require(!pair.Key.IsEmpty, "the key is missing or empty");
        Require(hasValue || isResponse, "the value is missing");
        _hasValues |= hasValue;
        return pair;
    }

    /// <summary>Returns the name of an object's next field; null at its end.</summary>
    /// <param name="seen">The earlier fields. All forms of a field count as the plain one.</param>
    private string? NextField(HashSet<string> seen)
    {
        if (json.Next() == JsonTokenType.EndObject)
        {
            return null;
        }

        string plain = json.Text switch
        {
            "prefixBase64" => "prefix",
            "kvs" => "keys",
            "keyBase64" => "key",
            "valueBase64" or "lines" => "value",
            var name => name,
        };
        return seen.Add(plain) ? json.Text : throw json.Invalid($"\"{plain}\" is given twice");
    }

    private ByteString ReadBytes(string name, bool isBase64)
    {
        if (json.Next() != JsonTokenType.String)
        {
            throw json.Invalid($"\"{name}\" must be a string in double quotes");
        }

        try
        {
            return isBase64 ? ByteString.FromBase64(json.Text) : ByteString.CopyFromUtf8(json.Text);
        }
        catch (FormatException)
        {
            throw json.Invalid($"\"{name}\" is not valid base64");
        }
    }

    private ByteString ReadLines()
    {
        const string Problem = "\"lines\" must be an array of strings";
        Require(json.Next() == JsonTokenType.StartArray, Problem);
        List<string> lines = [];
        while (json.Next() is not JsonTokenType.EndArray and var token)
        {
            Require(token == JsonTokenType.String, Problem);
            lines.Add(json.Text);
        }

        return ByteString.CopyFromUtf8(string.Join('\n', lines));
    }

    private bool ReadBoolean(string name) => json.Next() switch
    {
        JsonTokenType.True => true,
        JsonTokenType.False => false,
        _ => throw json.Invalid($"\"{name}\" must be true or false"),
    };

    /// <summary>The JSON gateway writes numbers as strings.</summary>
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
