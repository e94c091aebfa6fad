namespace Quorate.Client.Tests;

/// <summary>A base class that gives each test its own one-member cluster and a client for it.</summary>
public abstract class MemberTests : IAsyncLifetime
{
    protected TestMember Server { get; private set; } = null!;

    protected EtcdClient Etcd { get; private set; } = null!;

    public async ValueTask InitializeAsync()
    {
        Server = await TestMember.StartAsync();
        Etcd = Server.Connect();
    }

    public async ValueTask DisposeAsync()
    {
        await Etcd.DisposeAsync();
        await Server.DisposeAsync();
        GC.SuppressFinalize(this);
    }
}
