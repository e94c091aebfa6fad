using Quorate.Protocol;

namespace Quorate.Server.Tests.Api;

/// <summary>
/// Tests the field "errors" of a status response. Tools treat any text in it as a sign that the member is unhealthy (spec 03
/// §4.2).
/// </summary>
public sealed class StatusTests
{
    [Fact]
    public void A_status_response_does_not_report_a_peer_with_an_old_etcd_patch_release_as_an_error()
    {
        VirtualCluster cluster = VirtualCluster.Started("a", "b");
        cluster[1].ImitatesGo = true;
        cluster[1].ReportedVersion = "3.5.16";
        cluster.RunFor(TimeSpan.FromMinutes(2));

        StatusResponse status = StatusOf(cluster);

        Assert.Empty(status.Errors);
        Assert.Contains("runs etcd 3.5.16", Assert.Single(status.Notices), StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(6, "memberID:7 alarm:NOSPACE ")]
    [InlineData(7, "memberID:7 alarm:NOSPACE")]
    public void The_text_of_an_alarm_has_a_trailing_space_when_emulating_etcd_3_6_but_not_3_7(int minor, string expected)
    {
        var cluster = new VirtualCluster("a");
        cluster[0].CompatVersion = new Version(3, minor);
        cluster[0].Start();
        cluster.Until(() => cluster[0].Running.IsReady && cluster[0].Running.Cluster.Version is not null);
        var alarm = new AlarmRequest { MemberID = 7, Alarm = AlarmType.Nospace };
        alarm.Action = AlarmRequest.Types.AlarmAction.Activate;
        cluster.Wait(new VirtualServices(cluster[0]).GetAsync<AlarmResponse>("/v3/maintenance/alarm", alarm));

        Assert.Equal([expected], StatusOf(cluster).Errors);
    }

    private static StatusResponse StatusOf(VirtualCluster cluster) =>
        cluster.Wait(new VirtualServices(cluster[0]).GetAsync<StatusResponse>("/v3/maintenance/status", new StatusRequest()));
}
