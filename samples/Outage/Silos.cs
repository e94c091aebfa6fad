using System.Net;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Quorate.Client;
using Quorate.Client.DependencyInjection;
using Quorate.Orleans.Clustering;

/// <summary>Orleans with its membership, gateways and reminders in etcd.</summary>
internal static class Silos
{
    public static void Configure(ISiloBuilder silo)
    {
        (int siloPort, int gatewayPort) = Ports.FindTwo();
        silo.UseEtcdClustering().UseEtcdReminders().ConfigureEndpoints(IPAddress.Loopback, siloPort, gatewayPort);
    }

    /// <summary>Starts a host that only calls grains. It knows the address of etcd, and none of a silo.</summary>
    public static async Task<IHost> ConnectAsync(string endpoint)
    {
        HostApplicationBuilder builder = Host.CreateApplicationBuilder();
        builder.Logging.SetMinimumLevel(LogLevel.Warning);
        builder.Services.AddEtcdClient(new EtcdClientOptions { Endpoints = [endpoint] });
        builder.UseOrleansClient(client => client.UseEtcdClustering());
        IHost host = builder.Build();
        await host.StartAsync();
        return host;
    }
}

internal interface IAlarmGrain : IGrainWithIntegerKey
{
    Task SetAsync(string name);

    /// <summary>How many alarms this activation has set. The number is only in the memory of the silo.</summary>
    Task<int> CountSetAsync();

    /// <summary>Reads the names of the alarms from etcd.</summary>
    Task<string[]> ListAsync();
}

internal sealed class AlarmGrain : Grain, IAlarmGrain, IRemindable
{
    private int _set;

    public async Task SetAsync(string name)
    {
        await this.RegisterOrUpdateReminder(name, TimeSpan.FromHours(1), TimeSpan.FromDays(1));
        _set++;
    }

    public Task<int> CountSetAsync() => Task.FromResult(_set);

    public async Task<string[]> ListAsync() => [.. (await this.GetReminders()).Select(each => each.ReminderName).Order()];

    public Task ReceiveReminder(string reminderName, TickStatus status) => Task.CompletedTask;
}
