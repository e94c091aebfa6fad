using Microsoft.Extensions.Options;
using Orleans.Configuration;

namespace Quorate.Orleans.Clustering.Tests;

public sealed class MalformedRowTests
{
    [Fact]
    public async Task The_error_for_a_malformed_row_names_its_key_and_does_not_quote_its_value()
    {
        await using EtcdTestCluster etcd = await EtcdTestCluster.StartAsync();
        IOptions<ClusterOptions> cluster = Options.Create(new ClusterOptions { ClusterId = "c", ServiceId = "s" });
        var members = new EtcdMembershipTable(etcd.Client, cluster, "");
        var reminders = new EtcdReminderTable(etcd.Client, cluster, "");
        var keys = new MembershipSchema("", "c");
        (string Key, string Value, Func<Task> Read)[] rows =
        [
            (keys.Version, "XYZZY", () => members.ReadAllAsync()),
            (keys.Alive + "a", "XYZZY", () => members.ReadAllAsync()),
            (keys.Silos + "a", """{ "silo": "127.0.0.1:1@1", "status": "XYZZY" }""", () => members.ReadAllAsync()),
            ("s/reminders/00000001/a/b", """{ "grain": tXYZZY }""", () => reminders.ReadRows(0, 1)),
        ];
        foreach ((string key, string value, Func<Task> read) in rows)
        {
            await etcd.Client.PutAsync(key, value);

            string error = (await Assert.ThrowsAsync<InvalidDataException>(read)).ToString();

            Assert.Contains(key, error);
            Assert.DoesNotContain("XYZZY", error);
            await etcd.Client.DeleteAsync(key);
        }
    }
}
