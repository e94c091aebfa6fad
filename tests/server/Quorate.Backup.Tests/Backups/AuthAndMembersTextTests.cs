using Google.Protobuf;
using Quorate.Backup.Archive;
using Quorate.Backup.Archive.Records;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Backup.Tests.Backups;

/// <summary>Tests the text that describes how users and roles differ between two points in a backup.</summary>
public sealed class AuthAndMembersTextTests
{
    /// <summary>Also checks that special characters in names and keys are escaped.</summary>
    [Fact]
    public void AuthAndMembersText_Compare_returns_one_line_for_each_changed_user_or_role()
    {
        var all = new Permission { Key = ByteString.CopyFromUtf8("a\n"), RangeEnd = ByteString.CopyFrom(0) };
        var before = new AuthAndMembers { AuthRevision = 5 };
        before.Lines.AddRange([
            AuthAndMembersText.Describe(new Member { ID = 0xab, Name = "m1", PeerURLs = { "http://10.0.0.1:2380" } }),
            AuthAndMembersText.DescribeUser("bob", ["app"]), AuthAndMembersText.DescribeRole("app", [])]);
        var after = new AuthAndMembers { AuthRevision = 9 };
        after.Lines.AddRange([AuthAndMembersText.DescribeUser("bob", []), AuthAndMembersText.DescribeUser("eve: \t\"", ["app"]),
            AuthAndMembersText.DescribeRole("app", [all])]);
        Assert.Equal(
        [
            "user \"eve: \\t\\\"\" was added (roles: \"app\")",
            "user \"bob\" was changed from (roles: \"app\") to (no role)",
            "role \"app\" was changed from (no permission) to (permissions: read from \"a\\n\")",
            "a user may also have got a new password, which does not show",
        ], AuthAndMembersText.Compare(before, after));

        // A password change is visible only as a higher auth revision.
        Assert.Contains("new password",
            Assert.Single(AuthAndMembersText.Compare(before, new AuthAndMembers(before) { AuthRevision = 6 })),
            StringComparison.Ordinal);
        Assert.Empty(AuthAndMembersText.Compare(before, before));
    }

    [Theory]
    [InlineData("n")]
    [InlineData("\u0001")]
    [InlineData("\U0001F600")]
    public void Long_names_are_abbreviated_and_still_differ(string letter)
    {
        string name = string.Concat(Enumerable.Repeat(letter, 30_000));
        string line = AuthAndMembersText.DescribeUser(name + 1, [name]);

        Assert.InRange(line.Length, 100, 200);
        Assert.NotEqual(line, AuthAndMembersText.DescribeUser(name + 2, [name]));
        Assert.Equal(line, ByteString.CopyFromUtf8(line).ToStringUtf8());
    }
}
