using Google.Protobuf;
using Quorate.Admin.Exports;
using Quorate.Client;

namespace Quorate.Etcdctl.Access;

/// <summary>
/// Writes the file of "auth export": sorted JSON with one line for each permission, user, and limited user or prefix. The same
/// access gives the same file.
/// </summary>
/// <param name="isAscii">Whether to escape all characters outside ASCII.</param>
internal sealed class AccessFileWriter(TextWriter output, bool isAscii)
{
    private readonly ReadableJsonWriter _json = new(output, isAscii);

    public void Write(AccessState state)
    {
        output.Write("{\n  \"roles\": ");
        WriteLines("{}", "  ", state.Roles.Where(role => !AccessState.IsReserved(role.Key)), role =>
        {
            _json.WriteString(role.Key);
            output.Write(": ");
            WriteLines("[]", "    ", AccessState.Sort(role.Value.Keys), range => WritePermission(range, role.Value[range]));
        });
        output.Write(",\n  \"users\": ");
        WriteLines("{}", "  ", state.Users, user => WriteUser(user.Key, user.Value));
        if (state.Limits is { } limits)
        {
            output.Write(",\n  \"limits\": ");
            WriteLines("[]", "  ", AccessState.Sort(limits.Keys).GroupBy(limit => (limit.SubjectKind, limit.Subject)), subject =>
                WriteLimits(subject.Key.SubjectKind, subject.Key.Subject, subject.Select(limit => (limit, limits[limit]))));
        }

        output.Write("\n}\n");
        output.Flush();
    }

    private void WriteUser(string name, IEnumerable<string> roles)
    {
        _json.WriteString(name);
        output.Write(": [");
        foreach ((int index, string role) in roles.Where(role => !AccessState.IsReserved(role)).Index())
        {
            output.Write(index == 0 ? "" : ", ");
            _json.WriteString(role);
        }

        output.Write(']');
    }

    private void WritePermission(KeyRange range, Rights rights)
    {
        output.Write($"{{\"allow\": \"{AccessText.Of(rights)}\"");
        foreach ((string name, ByteString key) in AccessText.FieldsOf(range))
        {
            output.Write(", ");
            _json.WriteField(name, key);
        }

        output.Write('}');
    }

    private void WriteLimits(string subjectKind, ByteString subject, IEnumerable<(LimitName, long)> limits)
    {
        output.Write('{');
        _json.WriteField(subjectKind, subject);
        foreach ((LimitName limit, long max) in limits)
        {
            string amount = AccessText.Of(limit.Kind, max);
            output.Write($", \"{limit.KindText}\": {(char.IsDigit(amount[^1]) ? amount : $"\"{amount}\"")}");
        }

        output.Write('}');
    }

    private void WriteLines<T>(string brackets, string indent, IEnumerable<T> items, Action<T> write)
    {
        output.Write(brackets[0]);
        bool isEmpty = true;
        foreach (T item in items)
        {
            output.Write($"{(isEmpty ? "" : ",")}\n{indent}  ");
            write(item);
            isEmpty = false;
        }

        output.Write($"{(isEmpty ? "" : $"\n{indent}")}{brackets[1]}");
    }
}
