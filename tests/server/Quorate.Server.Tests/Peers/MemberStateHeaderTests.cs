using Quorate.Protocol.Verdicts;
using Quorate.Server.Peers;

namespace Quorate.Server.Tests.Peers;

public sealed class MemberStateHeaderTests
{
    [Fact]
    public void A_long_report_loses_its_advice_and_keeps_its_faults()
    {
        MemberFinding advice = new Concern(ConcernKind.SettingsDiffer, 0, new string('a', 1500)).ToFinding();
        MemberFinding fault = new Concern(ConcernKind.PeerUnreachable, 2, new string('f', 1500)).ToFinding();

        string header = MemberStateHeader.Format(new() { Quota = 7, Findings = { advice, fault, advice } });

        Assert.Equal(new ContactListResponse { Quota = 7, Findings = { fault } }, MemberStateHeader.Parse(header));
    }

    [Theory]
    [InlineData("no base64")]
    [InlineData("////")]
    public void A_malformed_report_is_ignored(string header) => Assert.Null(MemberStateHeader.Parse(header));
}
