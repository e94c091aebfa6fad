using System.Globalization;
using System.Text;
using System.Text.Json;
using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Client;
using Quorate.CommandLine;
using Quorate.Protocol.GoSyntax;

namespace Quorate.Etcdctl.Access;

/// <summary>Reads the file of <see cref="AccessFileWriter"/>, as people edit it.</summary>
internal sealed class AccessFileParser(JsonTokenReader json)
{
    private const string Expected = "auth import reads the output of `etcdctl auth export`";
    private const int MaxKeyBytes = 1 << 20;

    // The largest sizes that members accept. Refusing more here keeps an import from stopping halfway.
    private const int MaxNameBytes = 32768;
    private const int MaxSubjectBytes = 1024;

    private static readonly Dictionary<string, LimitKind> s_limitKinds =
        Enum.GetValues<LimitKind>().ToDictionary(kind => new LimitName(kind, ByteString.Empty).KindText);

    private readonly AccessFile _file = new();

    /// <exception cref="InvalidDataException">The input is invalid. The message begins with the line number.</exception>
    public static AccessFile Parse(Stream input)
    {
        using var json = new JsonTokenReader(input, MaxKeyBytes, () => new MemoryStream()) { Expected = Expected };
        return new AccessFileParser(json).ReadFile();
    }

    private AccessFile ReadFile()
    {
        SkipMessages();
        Require(json.Next() == JsonTokenType.StartObject, $"expected {{; {Expected}");
        foreach (string field in Fields())
        {
            switch (field)
            {
                case "roles":
                    ReadByName("role", ReadRole);
                    break;
                case "users":
                    ReadByName("user", ReadUser);
                    break;
                case "limits":
                    _file.State.Limits = [];
                    ReadObjects("limits", ReadLimits);
                    break;
                default:
                    throw Unknown(field, $"roles, users and limits; {Expected}");
            }
        }

        SkipMessages();
        Require(json.Read() == JsonTokenType.None, "expected the end of the file");
        return _file;
    }

    private void SkipMessages()
    {
        while (json.SkipMessage(ImportParser.IsWarningOrPrompt) is not null)
        {
        }
    }

    private void ReadByName(string kind, Action<string> read)
    {
        Require(json.Next() == JsonTokenType.StartObject, $"expected {{, and then each {kind} by its name");
        foreach (string name in Fields())
        {
            Require(json.Bytes.Length is > 0 and <= MaxNameBytes, $"the name of a {kind} needs 1 to {MaxNameBytes} bytes");
            read(name);
        }
    }

    private void ReadRole(string role)
    {
        RefuseReserved(role);
        _file.State.Roles[role] = [];
        ReadObjects("permissions", () => ReadPermission(role));
    }

    private void ReadUser(string user)
    {
        _file.UserLines[user] = json.Line;
        SortedSet<string> roles = _file.State.Users[user] = new(StringComparer.Ordinal);
        Require(json.Next() == JsonTokenType.StartArray, "expected the user's roles in [ ]; the file has no passwords");
        for (JsonTokenType token; (token = json.Next()) != JsonTokenType.EndArray;)
        {
            Require(token == JsonTokenType.String, "expected the name of a role in quotes");
            string role = Encoding.UTF8.GetString(json.Bytes.Span);
            RefuseReserved(role);
            roles.Add(role);
            _file.MembershipLines.TryAdd((user, role), json.Line);
        }
    }

    private void ReadPermission(string role)
    {
        Require(role != AccessState.Root, "the role root allows everything, and takes no permissions");
        int line = json.Line;
        Rights rights = Rights.None;
        SortedDictionary<string, ByteString> keys = new(StringComparer.Ordinal);
        foreach (string field in Fields())
        {
            if (field == "allow")
            {
                string typed = json.Next() == JsonTokenType.String ? json.Text : "";
                rights = Array.Find(Enum.GetValues<Rights>(),
                    each => AccessText.Of(each).Equals(typed, StringComparison.OrdinalIgnoreCase));
                Require(rights != Rights.None, "\"allow\" must be \"read\", \"write\" or \"readwrite\"");
            }
            else
            {
                ByteString key = Stem(field) is "prefix" or "key" or "end" or "fromKey" ? ReadBytes(field)
                    : throw Unknown(field, "allow, prefix, key, end and fromKey");
                Require(keys.TryAdd(Stem(field), key), $"\"{Stem(field)}\" is given both as text and in base64");
            }
        }

        KeyRange range = string.Join(' ', keys.Keys) switch
        {
            _ when rights == Rights.None => throw AccessFile.Mistake(line, "a permission needs \"allow\""),
            "prefix" => KeyRange.Prefix(EtcdBytes.Of(keys["prefix"])),
            "key" => new(keys["key"], ByteString.Empty),
            "end key" when keys["end"].IsEmpty => throw AccessFile.Mistake(line, "\"end\" is empty; for none, use fromKey"),
            "end key" => new(keys["key"], keys["end"]),
            "fromKey" => new(keys["fromKey"], KeyRange.All.End),
            _ => throw AccessFile.Mistake(line, "a permission needs one of prefix, key, key with end, or fromKey"),
        };
        Dictionary<KeyRange, Rights> permissions = _file.State.Roles[role];
        permissions[range] = permissions.GetValueOrDefault(range) | rights;
        _file.PermissionLines.TryAdd((role, range), line);
    }

    private void ReadLimits()
    {
        int line = json.Line;
        List<(string Kind, ByteString Name)> subjects = [];
        Dictionary<LimitKind, long> maximums = [];
        foreach (string field in Fields())
        {
            if (s_limitKinds.TryGetValue(field, out LimitKind kind))
            {
                maximums[kind] = ReadMaximum(field, kind);
                continue;
            }

            subjects.Add(Stem(field) is "user" or "prefix" ? (Stem(field), ReadBytes(field))
                : throw Unknown(field, $"user, prefix, {string.Join(", ", s_limitKinds.Keys)}"));
            Require(subjects[^1].Name.Length is > 0 and <= MaxSubjectBytes, $"\"{field}\" needs 1 to {MaxSubjectBytes} bytes");
        }

        if (subjects is not [var subject])
        {
            throw AccessFile.Mistake(line, "limits need either \"user\" or \"prefix\"");
        }

        if (!_file.LimitLines.TryAdd(subject, line))
        {
            throw AccessFile.Mistake(line, $"line {_file.LimitLines[subject]} already has the limits of this {subject.Kind}");
        }

        foreach ((LimitKind kind, long max) in maximums)
        {
            var limit = new LimitName(kind, subject.Name);
            _file.State.Limits![limit] = limit.SubjectKind == subject.Kind ? max
                : throw AccessFile.Mistake(line, $"\"{limit.KindText}\" is a limit of a {limit.SubjectKind}");
        }
    }

    private long ReadMaximum(string field, LimitKind kind)
    {
        string text = json.Next() is JsonTokenType.Number or JsonTokenType.String ? json.Text : "";
        if (kind is LimitKind.Bytes or LimitKind.ReadBytesPerSecond)
        {
            return SizeParser.Parse(text) ?? throw json.Invalid($"\"{field}\" needs a size such as 4096, \"1.5GB\" or \"64MiB\"");
        }

        return long.TryParse(text, NumberStyles.None, CultureInfo.InvariantCulture, out long max) ? max
            : throw json.Invalid($"\"{field}\" needs a whole number of 0 or more");
    }

    private void ReadObjects(string what, Action read)
    {
        Require(json.Next() == JsonTokenType.StartArray, $"expected a list of {what} in [ ]");
        for (JsonTokenType token; (token = json.Next()) != JsonTokenType.EndArray;)
        {
            Require(token == JsonTokenType.StartObject, $"expected {{ in the list of {what}");
            read();
        }
    }

    /// <summary>Returns the names in the object that has just begun. The caller reads each value.</summary>
    private IEnumerable<string> Fields()
    {
        Dictionary<string, int> lines = [];
        while (json.Next() != JsonTokenType.EndObject)
        {
            string name = Encoding.UTF8.GetString(json.Bytes.Span);
            yield return lines.TryAdd(name, json.Line) ? name
                : throw json.Invalid($"{GoText.Quote(json.Text)} is already given in line {lines[name]}");
        }
    }

    private static string Stem(string field) => field.EndsWith("Base64", StringComparison.Ordinal) ? field[..^6] : field;

    private ByteString ReadBytes(string field) => json.ReadBytes(field, isBase64: Stem(field) != field);

    private void RefuseReserved(string role) => Require(!AccessState.IsReserved(role),
        "names of roles that begin with \"quorate-\" and have a colon are reserved; limits belong under \"limits\"");

    private InvalidDataException Unknown(string field, string known) =>
        json.Invalid($"unknown field {GoText.Quote(field[..Math.Min(field.Length, 200)])}; the fields here are {known}");

    private void Require(bool holds, string problem)
    {
        if (!holds)
        {
            throw json.Invalid(problem);
        }
    }
}
