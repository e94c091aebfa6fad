using System.Text;
using Google.Protobuf;
using Quorate.Mvcc;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

/// <summary>Tests which ranges the merged permissions of a user's roles cover (spec 03 §6.6).</summary>
public sealed class RangePermissionsTests
{
    private const Permission.Types.Type Read = Permission.Types.Type.Read;
    private const Permission.Types.Type Write = Permission.Types.Type.Write;
    private const Permission.Types.Type Both = Permission.Types.Type.Readwrite;

    [Fact]
    public void A_permission_on_one_key_covers_that_key_only()
    {
        var permissions = Of(Grant(Both, "a"));
        Assert.True(permissions.MayRead(Range("a")));
        Assert.True(permissions.MayWrite(Range("a")));
        Assert.False(permissions.MayRead(Range("aa")));
        Assert.False(permissions.MayRead(Range("a", "b")));
    }

    [Theory]
    [InlineData("")]
    [InlineData("\0")]
    [InlineData("z")]
    public void A_stored_permission_with_an_empty_key_allows_nothing(string end)
    {
        var permissions = Of(Grant(Both, "", end), Grant(Both, "c", "e"));
        Assert.All([Range("\0"), Range("a"), Range("a", "d"), Range("b", "a"), Range("\0", "\0")],
            range => Assert.False(permissions.MayRead(range) || permissions.MayWrite(range)));
        Assert.True(permissions.MayRead(Range("c", "e")) && permissions.MayWrite(Range("d", "a")));
        Assert.Equal("c"u8.ToArray(), Assert.Single(permissions.Merged.ReadableParts(Range("\0", "\0"))).Start);
    }

    [Fact]
    public void Read_and_write_permissions_are_independent()
    {
        var permissions = Of(Grant(Read, "r", "s"), Grant(Write, "w", "x"));
        Assert.True(permissions.MayRead(Range("r", "s")));
        Assert.False(permissions.MayWrite(Range("r1")));
        Assert.True(permissions.MayWrite(Range("w1")));
        Assert.False(permissions.MayRead(Range("w1")));
    }

    [Fact]
    public void Permissions_on_two_adjacent_key_ranges_together_cover_a_read_that_spans_both_ranges()
    {
        var permissions = Of(Grant(Read, "c", "e"), Grant(Read, "a", "c"));
        Assert.True(permissions.MayRead(Range("a", "e")));
        Assert.False(permissions.MayRead(Range("a", "e1")));
    }

    [Fact]
    public void Permissions_on_two_ranges_do_not_cover_the_gap_between_the_ranges()
    {
        var permissions = Of(Grant(Read, "a", "b"), Grant(Read, "c", "d"));
        Assert.False(permissions.MayRead(Range("a", "d")));
        Assert.False(permissions.MayRead(Range("b")));
    }

    [Fact]
    public void A_permission_with_an_open_range_end_covers_all_keys_from_its_start_key()
    {
        var permissions = Of(Grant(Both, "m", "\0"));
        Assert.True(permissions.MayRead(Range("m", "\0")));
        Assert.True(permissions.MayWrite(Range("zzz")));
        Assert.False(permissions.MayRead(Range("l", "\0")));
        Assert.False(Of(Grant(Both, "m", "z")).MayRead(Range("m", "\0")));
    }

    [Fact]
    public void A_user_without_roles_may_not_read() => Assert.False(new RangePermissions([]).MayRead(Range("a")));

    [Theory]
    [InlineData(3)]
    [InlineData(-1)]
    public void A_permission_of_an_unknown_type_grants_nothing(int type)
    {
        var permissions = Of(Grant((Permission.Types.Type)type, "a"));
        Assert.False(permissions.MayRead(Range("a")));
        Assert.False(permissions.MayWrite(Range("a")));
    }

    /// <summary>
    /// Whether a user may access a range whose end is before its start depends on the sort order of the user's permissions. etcd
    /// 3.7 sorts permissions with the same start key by their range end. Earlier versions do not.
    /// </summary>
    [Theory]
    [InlineData("b", "d", "c", false, true)]
    [InlineData("b", "\0", "c", false, true)]
    [InlineData("d", "c", "b", false, false)]
    [InlineData("b", "d", "d", true, true)]
    [InlineData("d", "b", "\0", true, false)]
    public void The_permission_check_for_a_range_whose_end_is_before_its_key_depends_on_the_etcd_version(
        string first, string second, string third, bool from37, bool before37)
    {
        var permissions = Of(Grant(Both, "a", first), Grant(Both, "a", second), Grant(Both, "a", third));
        Assert.Equal(from37, permissions.MayWrite(Range("c", "a"), ordersByEnd: true));
        Assert.Equal(before37, permissions.MayWrite(Range("c", "a"), ordersByEnd: false));
    }

    private static UserPermissions Of(params Permission[] permissions) =>
        new([.. permissions.Select(permission => new RangePermissions([new Role { KeyPermission = { permission } }]))]);

    private static Permission Grant(Permission.Types.Type type, string key, string end = "") =>
        new() { PermType = type, Key = ByteString.CopyFromUtf8(key), RangeEnd = ByteString.CopyFromUtf8(end) };

    private static KeyRange Range(string key, string end = "") => new(Encoding.UTF8.GetBytes(key), Encoding.UTF8.GetBytes(end));
}
