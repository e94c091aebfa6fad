using Google.Protobuf;
using Quorate.Protocol;
using Quorate.Protocol.Authentication;

namespace Quorate.Auth.Tests;

public sealed class PermissionSorterTests
{
    private const string Labels = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz";

    /// <param name="keys">
    /// The one-character keys of the permissions to grant. To tell the permissions apart, the range end of the n-th permission
    /// contains the n-th character of <see cref="Labels"/>.
    /// </param>
    /// <param name="order">The labels in the order in which etcd 3.5.30 lists the permissions.</param>
    [Theory]
    [InlineData("cbcbccccabac", "8A139024567B")]
    [InlineData("aaabbabcacaac", "01258AB34679C")]
    [InlineData("dgecgcbchccaaddccefddcdg", "BC6G3A795FLE0JKDM2HI14N8")]
    [InlineData("babbaababbababbbbbab", "1457ACI6389B0DEFGH2J")]
    [InlineData("baababbabbbabaaaaabbbbbabbabaabbabbabbba", "EH47BD1F2GNQSTWZdJA0P3M9L6CRO5UVKXY8abcI")]
    [InlineData("abcdbaaeedabeccddbaadcbbebdabdcbadcbdebeddcdccdd", "WRA0JI65HBPNM14VSZcU2DYLEgij9heKQG3fTXaFklOb7d8C")]
    [InlineData("badbdcbadccacacccdcccbadcccdcccccdcbdccbbbcdcadbdccab",
        "D7B1Mjp30LZdef6lqUPASOWQKTbEIGFCcJ5Vgi9YnoH24XRh8akNm")]
    [InlineData("aaaaaaaaaaaaaaaa", "0123456789ABCDEF")]
    public void A_role_lists_permissions_that_have_the_same_start_key_in_the_same_order_as_etcd_does(string keys, string order)
    {
        AuthStore store = TestStore.Create();
        store.RoleAdd(new AuthRoleAddRequest { Name = "r" });
        foreach ((char key, char label) in keys.Zip(Labels))
        {
            store.RoleGrantPermission(new AuthRoleGrantPermissionRequest
            {
                Name = "r",
                Perm = new Permission { Key = ByteString.CopyFrom((byte)key), RangeEnd = ByteString.CopyFromUtf8($"z{label}") },
            });
        }

        Assert.Equal(order, string.Concat(store.View.Roles["r"].KeyPermission.Select(each => (char)each.RangeEnd[1])));
    }
}
