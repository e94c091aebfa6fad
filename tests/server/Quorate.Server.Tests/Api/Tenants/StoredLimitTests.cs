using Google.Protobuf;
using Quorate.Server.Api.Tenants;
using Kind = Quorate.Protocol.Tenants.Limit.Types.Kind;

namespace Quorate.Server.Tests.Api.Tenants;

/// <summary>
/// Tenant limits are stored as roles with special names. These names are persistent data, so their format must not change in
/// later versions.
/// </summary>
public sealed class StoredLimitTests
{
    [Theory]
    [InlineData(Kind.WritesPerSecond, "61", 100, "quorate-limit:writes-per-second=100:a")]
    [InlineData(Kind.ReadBytesPerSecond, "61", 100, "quorate-limit:read-bytes-per-second=100:a")]
    [InlineData(Kind.Watchers, "C3A9", 0, "quorate-limit:watchers=0:é")]
    [InlineData(Kind.Leases, "613A623D", 5, "quorate-limit:leases=5:a:b=")]
    [InlineData(Kind.Bytes, "2F00FF2022252F", long.MaxValue, "quorate-limit:bytes=9223372036854775807:/%00%FF%20%22%25/")]
    [InlineData(Kind.Keys, "EFB790C285", 1, "quorate-limit:keys=1:%EF%B7%90%C2%85")]
    public void A_tenant_limit_is_encoded_as_a_role_name_and_parsed_back_unchanged(
        Kind kind, string subject, long max, string name)
    {
        var limit = new StoredLimit(kind, ByteString.CopyFrom(Convert.FromHexString(subject)), max);
        Assert.Equal(name, limit.Name);
        Assert.Equal(limit, StoredLimit.Parse(name));
    }

    [Theory]
    [InlineData("app")]
    [InlineData("quorate-limit:")]
    [InlineData("quorate-limit:keys=1:")]
    [InlineData("quorate-limit:keys=-1:a")]
    [InlineData("quorate-limit:keys=99999999999999999999:a")]
    [InlineData("quorate-limit:=1:a")]
    [InlineData("quorate-limit:reads=1:a")]
    public void LimitRole_Parse_returns_null_for_a_role_name_that_does_not_encode_a_tenant_limit(string name) =>
        Assert.Null(StoredLimit.Parse(name));
}
