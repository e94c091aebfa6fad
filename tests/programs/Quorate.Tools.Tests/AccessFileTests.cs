using System.Text;
using Quorate.Client;
using Quorate.Etcdctl.Access;

namespace Quorate.Tools.Tests;

public sealed class AccessFileTests
{
    private const string Clean = """
        {
          "roles": {
            "empty": [],
            "größe": [
              {"allow": "read", "prefix": ""},
              {"allow": "write", "key": "/a"},
              {"allow": "readwrite", "prefix": "/a"},
              {"allow": "read", "key": "/a", "end": "/c"},
              {"allow": "read", "fromKey": "x"},
              {"allow": "read", "keyBase64": "/wA="}
            ]
          },
          "users": {
            "nobody": [],
            "spiffe://a/b": ["empty", "größe"]
          },
          "limits": [
            {"prefix": "/a", "bytes": "100MB", "keys": 5},
            {"prefix": "/b", "bytes": "64MiB"},
            {"prefixBase64": "/w==", "bytes": 1001},
            {"user": "nobody", "writes-per-second": 1, "watchers": 0, "leases": 3, "read-bytes-per-second": "10MB"}
          ]
        }

        """;

    [Theory]
    [InlineData("utf-8")]
    [InlineData("utf-16")]
    public void A_file_as_an_editor_saves_it_gives_the_clean_file(string encoding)
    {
        string typed = "Password: \n" + Clean.Replace("\"empty\": [],", "/* none */ \"empty\": [], // yet")
            .Replace("[\"empty\", \"größe\"]", "[\"größe\", \"empty\",],").Replace("100MB", "0.1 gb")
            .Replace("{\"allow\": \"readwrite\", \"prefix\": \"/a\"}",
                "{\"prefix\": \"/a\", \"allow\": \"READ\"}, {\"allow\": \"write\", \"key\": \"/a\", \"end\": \"/b\"}");
        Encoding saved = Encoding.GetEncoding(encoding);
        using var file = new MemoryStream([.. saved.Preamble, .. saved.GetBytes(typed.ReplaceLineEndings("\r\n"))]);
        Assert.Equal(Clean, AccessModel.TextOf(AccessFileParser.Parse(file).State));
    }

    [Theory]
    [InlineData("\"users\"", "\"user\"", "line 13: unknown field \"user\"")]
    [InlineData("\"fromKey\"", "\"from\"", "line 9: unknown field \"from\"")]
    [InlineData("\"leases\"", "\"lease\"", "line 21: unknown field \"lease\"")]
    [InlineData("\"write\"", "\"rw\"", "line 6: \"allow\" must be")]
    [InlineData("\"allow\": \"write\", ", "", "line 6: a permission needs \"allow\"")]
    [InlineData("\"end\"", "\"prefix\"", "line 8: a permission needs one of")]
    [InlineData("\"end\": \"/c\"", "\"end\": \"/a\"", "line 8: \"end\" must sort after")]
    [InlineData("\"end\": \"/c\"", "\"end\": \"\"", "line 8: \"end\" is empty")]
    [InlineData("\"fromKey\": \"x\"", "\"key\": \"\"", "line 9: the key is empty")]
    [InlineData("/wA=", "?", "line 10: \"keyBase64\" is not valid base64")]
    [InlineData("\"größe\": [", "\"empty\": [", "line 4: \"empty\" is already given in line 3")]
    [InlineData("\"größe\": [", "\"root\": [", "line 5: the role root allows everything")]
    [InlineData("\"empty\": [", "\"quorate-limit:keys=1:a\": [", "line 3: names of roles that begin with")]
    [InlineData("\"nobody\": []", "\"\": []", "line 14: the name of a user needs")]
    [InlineData("\"nobody\": []", "\"nobody\": {\"password\": \"x\"}", "line 14: expected the user's roles")]
    [InlineData("[\"empty\", ", "[\"emty\", ", "line 15: unknown role \"emty\"")]
    [InlineData("\"user\": \"nobody\"", "\"user\": \"somebody\"", "line 21: unknown user \"somebody\"")]
    [InlineData("\"keys\"", "\"watchers\"", "line 18: \"watchers\" is a limit of a user")]
    [InlineData("\"/b\"", "\"/a\"", "line 19: line 18 already has")]
    [InlineData("64MiB", "much", "line 19: \"bytes\" needs a size")]
    [InlineData("\"keys\": 5", "\"keys\": -5", "line 18: \"keys\" needs a whole number")]
    [InlineData("\"nobody\": [],", "\"nobody\": []", "line 15: invalid JSON at byte 5 of the line: a comma is missing")]
    [InlineData("\"/a\"},", "\"/a\"} // a, b", "line 7: invalid JSON at byte 7 of the line: a comma is missing")]
    [InlineData("\"nobody\": [],", "\"nobody\": [], # gone", "line 14: invalid JSON at byte 19 of the line: found a comment")]
    [InlineData("{\n  \"roles\": {", "roles:", "line 1: invalid JSON at byte 1 of the line: the file looks like YAML")]
    [InlineData("{\n  \"roles\": {", "---", "the file looks like YAML")]
    [InlineData("\"nobody\": [],", "nobody: [],", "found \"nobody:\"")]
    [InlineData("\"nobody\": [],", "\"nobody\" [],", "a name without a colon")]
    [InlineData("{\n  \"roles\"", "{\0\n\0", "the file is neither in UTF-8")]
    [InlineData("  ]\n}", "  ]", "the file is empty or ends too early")]
    public void A_mistake_names_its_line(string right, string wrong, string message) => Assert.Contains(message,
        Assert.Throws<InvalidDataException>(() => AccessTarget.Of(new() { Limits = [] },
            AccessModel.Parse(Clean.Replace(right, wrong)), deletes: false, caller: null)).Message);

    [Fact]
    public void What_a_member_would_refuse_today_may_stay_as_it_was_exported()
    {
        var now = new AccessState { Limits = new() { [new(LimitKind.Leases, ((EtcdBytes)"gone").Wire)] = 1 } };
        now.Roles["old"] = new() { [KeyRange.Between("b", "a")] = Rights.Read, [KeyRange.Between("", "\0")] = Rights.Write };
        AccessState target = AccessTarget.Of(now, AccessModel.Parse(AccessModel.TextOf(now)), deletes: true, caller: null);
        Assert.Empty(new AccessPlan(now, target).Changes);
    }

    [Fact]
    public void Limits_are_replaced_without_ever_exceeding_their_number()
    {
        static string Limits(string name, int count) => "{\"roles\": {\"r\": []}, \"limits\": [\n"
            + string.Join(",\n", Enumerable.Range(0, count).Select(each => $"{{\"prefix\": \"{name}{each}\", \"keys\": 1}}"))
            + "]}";
        AccessState now = AccessModel.Parse(Limits("old", 700)).State;
        AccessState Target(int count) => AccessTarget.Of(now, AccessModel.Parse(Limits("new", count)), deletes: true, null);

        int count = 700;
        Assert.Equal(1000, new AccessPlan(now, Target(1000)).Steps.Max(step => count += step.Action == "create" ? 1 : -1));
        Assert.Equal(1000, count);
        Assert.StartsWith("line 1002: a cluster can have", Assert.Throws<InvalidDataException>(() => Target(1001)).Message);
    }
}
