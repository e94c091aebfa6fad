using System.Text;
using Google.Protobuf;
using Quorate.Client;
using Quorate.Etcdctl.Access;

namespace Quorate.Tools.Tests;

/// <summary>Makes random states of users and roles over few keys, and judges access without the planner's intervals.</summary>
internal static class AccessModel
{
    private const string Letters = "abcd";

    /// <summary>A key in each part into which the random ranges can cut the keyspace.</summary>
    public static readonly string[] Keys = ["0", .. Letters.SelectMany(letter => (string[])[$"{letter}", $"{letter}x"]), "z"];

    public static AccessState RandomState(Random random, AccessState? similar = null)
    {
        var state = new AccessState();
        foreach (string role in ((string[])["r1", "r2", "r3", "r4"]).Where(_ => random.Next(8) > 0))
        {
            Dictionary<KeyRange, Rights> permissions = state.Roles[role] = [];
            KeyRange[] earlier = similar?.Roles.GetValueOrDefault(role)?.Keys.ToArray() ?? [];
            foreach (KeyRange range in earlier.Where(_ => random.Next(3) > 0)
                .Concat(Enumerable.Range(0, random.Next(4)).Select(_ => RandomRange(random))))
            {
                permissions[range] = (Rights)random.Next(1, 4);
            }
        }

        foreach (string user in ((string[])["u1", "u2", "u3", "u4"]).Where(_ => random.Next(8) > 0))
        {
            state.Users[user] = new(state.Roles.Keys.Where(_ => random.Next(5) < 2), StringComparer.Ordinal);
            if (random.Next(20) == 0)
            {
                state.Users[user].Add("root");
            }
        }

        return state;
    }

    /// <summary>Returns entries such as "u1 Read ax".</summary>
    public static HashSet<string> Allowed(AccessState state) =>
    [
        .. from user in state.Users
           from right in (Rights[])[Rights.Read, Rights.Write]
           from key in Keys
           where user.Value.Any(role => role == "root"
               || state.Roles[role].Any(each => each.Value.HasFlag(right) && Contains(each.Key, key)))
           select $"{user.Key} {right} {key}",
    ];

    public static void Apply(AccessChange step, AccessState state)
    {
        switch (step)
        {
            case AccessChange.User { Exists: true } user:
                state.Users.Add(user.Name, new(StringComparer.Ordinal));
                break;
            case AccessChange.User user:
                Assert.True(state.Users.Remove(user.Name));
                break;
            case AccessChange.Role { Exists: true } role:
                state.Roles.Add(role.Name, []);
                break;
            case AccessChange.Role role:
                Assert.True(state.Roles.Remove(role.Name));
                state.Users.Values.ToList().ForEach(roles => roles.Remove(role.Name));
                break;
            case AccessChange.Membership(var user, var role, var isGranted):
                Assert.True(isGranted ? state.Users[user].Add(role) : state.Users[user].Remove(role));
                break;
            case AccessChange.Permission(var role, var range, _, Rights.None):
                Assert.True(state.Roles[role].Remove(range));
                break;
            case AccessChange.Permission(var role, var range, _, var rights):
                state.Roles[role][range] = rights;
                break;
            case AccessChange.Limit(var name, _, { } max):
                state.Limits![name] = max;
                break;
            case AccessChange.Limit limit:
                Assert.True(state.Limits!.Remove(limit.Name));
                break;
        }
    }

    public static string TextOf(AccessState state)
    {
        using var text = new StringWriter();
        new AccessFileWriter(text, isAscii: false).Write(state);
        return $"{text}";
    }

    public static AccessFile Parse(string text) => AccessFileParser.Parse(new MemoryStream(Encoding.UTF8.GetBytes(text)));

    private static KeyRange RandomRange(Random random)
    {
        int first = random.Next(Letters.Length);
        string key = $"{Letters[first]}";
        return random.Next(12) switch
        {
            0 => KeyRange.All,
            1 => KeyRange.From(key),
            < 5 => KeyRange.Single(key),
            < 9 => KeyRange.Prefix(key),
            _ => KeyRange.Between(key, $"{(char)('a' + random.Next(first + 1, Letters.Length + 1))}"),
        };
    }

    private static bool Contains(KeyRange range, string key) => Protocol.KeyRanges.Overlap(
        range.Key, range.End, ByteString.CopyFromUtf8(key), ByteString.Empty);
}
