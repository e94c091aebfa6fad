using Grpc.Core;
using Microsoft.Extensions.Time.Testing;
using Quorate.Server.Api;
using Quorate.Server.Api.Calls;
using Quorate.Server.Hosting;

namespace Quorate.Server.Tests.Api;

public sealed class PromotionWaitTests : IDisposable
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("quorate-learner-");

    public void Dispose() => _directory.Delete(recursive: true);

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task A_new_learner_holds_a_write_until_it_is_promoted_or_its_time_is_up(bool isPromoted)
    {
        await using EtcdServer voter = await EtcdServer.StartAsync(Options("voter"));
        EtcdServerOptions options = Options("learner");
        (options.Join, options.Flags["join-as-learner"]) = ([.. voter.ClientUrls], "true");
        await using EtcdServer learner = await EtcdServer.StartAsync(options);
        var time = new FakeTimeProvider();
        var services = new ServiceContext(learner.Member, new ApiOptions()) { Promotion = new(learner.Member, time) };
        using GatewayCallContext call = Calls.Context(CancellationToken.None);
        Task CheckAsync(string method) => new CheckedCallRunner($"/etcdserverpb.{method}", services).CheckMemberAsync(null, call);

        Task put = CheckAsync("KV/Put");
        await CheckAsync("Maintenance/Status");
        await Assert.ThrowsAsync<EtcdException>(() => CheckAsync("Cluster/MemberPromote"));
        EtcdException renewal =
            await Assert.ThrowsAsync<EtcdException>(() => CheckAsync("Lease/LeaseKeepAlive").WaitAsync(TimeSpan.Zero));
        Assert.Equal(StatusCode.Unavailable, renewal.Code);
        Assert.False(put.IsCompleted);

        if (isPromoted)
        {
            await Eventually.HoldsAsync(async () =>
                await Record.ExceptionAsync(() => voter.Member.PromoteMemberAsync(learner.Member.Id, null, default)) is null);
            await put;
        }
        else
        {
            time.Advance(PromotionWait.Limit);
            Assert.Equal(EtcdErrorKind.NotSupportedForLearner, (await Assert.ThrowsAsync<EtcdException>(() => put)).Kind);
        }
    }

    private EtcdServerOptions Options(string name) => new()
    {
        Name = name,
        DataDirectory = Path.Combine(_directory.FullName, name),
        ListenClientUrls = ["http://127.0.0.1:0"],
        ListenPeerUrls = ["http://127.0.0.1:0"],
        Flags = { ["unsafe-no-fsync"] = "true" },
    };
}
