using System.Globalization;
using Quorate.EndToEnd.Tests.Processes;

namespace Quorate.EndToEnd.Tests.Clients.Kubernetes;

/// <summary>
/// Runs a Kubernetes control plane on a three-member cluster, and creates and deletes pods. Meanwhile, the test kills one member,
/// replaces another, and restores a backup. No data may be lost, and the API server's watch cache must agree with etcd. At the
/// end, a replica becomes the API server's only endpoint. The environment variable QUORATE_PODS sets the number of pods.
/// </summary>
[Interop]
public sealed class KubernetesTests(ITestOutputHelper output) : IDisposable
{
    private const int DefaultPods = 300;

    private readonly string _folder = Directory.CreateTempSubdirectory("quorate-kubernetes-").FullName;

    public void Dispose() => Directory.Delete(_folder, recursive: true);

    [Fact]
    public async Task Kubernetes_survives_an_etcd_member_crash_a_member_replacement_and_a_restore_of_etcd()
    {
        int pods = int.TryParse(Environment.GetEnvironmentVariable("QUORATE_PODS"), CultureInfo.InvariantCulture, out int given)
            ? given : DefaultPods;
        await WriteAuthoritiesAsync();
        List<ManifestMember> members = [];
        try
        {
            Host[] hosts = Host.Loopbacks(4);
            for (int number = 0; number < 3; number++)
            {
                await AddAsync(members, $"m{number + 1}", hosts[number]);
            }

            string endpoints = string.Join(',', members.Select(member => member.ClientUrl));
            var ctl = new Ctl(Programs.Etcdctl, endpoints) { Options = Certificates };
            await using ControlPlane plane = await ControlPlane.StartAsync(_folder, ctl.Endpoints);
            await plane.AddNodesAsync(10);
            await plane.DeployAsync(pods);
            await plane.HasPodsAsync(pods);

            // A member dies while pods are created, and comes back.
            await plane.ScaleAsync(2 * pods);
            await members[0].Program!.KillAsync();
            await plane.HasPodsAsync(2 * pods);
            await members[0].StartAsync();
            await AssertSameAsync(plane, ctl, 2 * pods);

            members.ForEach(member => output.WriteLine($"{member.Name} with {2 * pods} pods: {MemoryOf(member)}"));

            // Replace a second member. The new member's address is not among the etcd endpoints of the Kubernetes API server.
            await members[1].DisposeAsync();
            string lost = (await ctl.RunAsync("member", "list")).Split('\n').Single(line => line.Contains(", m2, ",
                StringComparison.Ordinal)).Split(',')[0];
            await ctl.RunAsync("member", "remove", lost);
            members.RemoveAt(1);
            await AddAsync(members, "m4", hosts[3]);
            await plane.ScaleAsync(pods);
            await plane.HasPodsAsync(pods);
            await AssertSameAsync(plane, ctl, pods);

            // Restoring a backup brings back the pods that existed at backup time. The API server keeps running and must notice
            // the restore.
            string backup = Path.Combine(_folder, "backup.db");
            await (ctl with { Endpoints = members[0].ClientUrl }).RunAsync("snapshot", "save", backup);
            (string Name, bool IsBound)[] saved = await plane.PodsAsync("");
            await plane.ScaleAsync(0);
            await plane.HasPodsAsync(0);
            await plane.StopControllersAsync();
            await Task.WhenAll(members.Select(member => member.Program!.StopAsync()));
            await Task.WhenAll(members.Select(member => member.RestoreAsync(backup, members)));
            await Task.WhenAll(members.Select(member => member.StartAsync()));
            await plane.HasPodsAsync(pods);
            Assert.Equal(saved, await plane.PodsAsync(""));
            await AssertSameAsync(plane, ctl, pods);

            // The API server knows only a learner that nobody promotes, and a voter dies behind it.
            await AddAsync(members, "replica", Host.Loopback(), staysLearner: true);
            await plane.MoveToAsync(members[^1].ClientUrl);
            await plane.ScaleAsync(pods + 20);
            await members[0].Program!.KillAsync();
            await AssertSameAsync(plane, ctl, pods + 20);
            Assert.Contains($"{members[^1].ClientUrl}, true", await ctl.RunAsync("member", "list"), StringComparison.Ordinal);
            output.WriteLine($"{pods} to {2 * pods} pods");
        }
        finally
        {
            foreach (ManifestMember member in members)
            {
                await member.DisposeAsync();
            }
        }
    }

    private static string MemoryOf(ManifestMember member) => string.Join(' ', File.ReadLines($"/proc/{member.Program!.Id}/status")
        .Where(line => line.Split(':')[0] is "VmRSS" or "RssAnon"));

    private string[] Certificates =>
    [
        $"--cacert={_folder}/pki/etcd/ca.crt", $"--cert={_folder}/pki/apiserver-etcd-client.crt",
        $"--key={_folder}/pki/apiserver-etcd-client.key", "--command-timeout=60s",
    ];

    /// <summary>
    /// Adds a member as kubeadm does. The first member creates the cluster. Each later member joins as a learner and is then
    /// promoted, unless it is to stay one.
    /// </summary>
    private async Task AddAsync(List<ManifestMember> members, string name, Host host, bool staysLearner = false)
    {
        ManifestMember member = await ManifestMember.CreateAsync(name, host, _folder, Programs.Etcd);
        if (members.Count > 0)
        {
            var ctl = new Ctl(Programs.Etcdctl, members[0].ClientUrl) { Options = Certificates };
            string added = await ctl.UntilAsync(_ => true, "member", "add", name, "--learner", $"--peer-urls={member.PeerUrl}");
            member.Join(members);

            // The output of "member add" pads a member ID of fewer than 16 digits with leading spaces.
            string id = added.Split(' ', StringSplitOptions.RemoveEmptyEntries)[1];
            await (staysLearner ? member.StartAsync(staysLearner) : StartLearnerAsync(member, ctl, id));
        }
        else
        {
            await member.StartAsync();
        }

        members.Add(member);
    }

    private static async Task StartLearnerAsync(ManifestMember member, Ctl ctl, string id)
    {
        // StartAsync waits until the member passes its Kubernetes health probes. A learner fails them, so promote the member
        // before awaiting the task.
        Task ready = member.StartAsync();
        await ctl.UntilAsync(_ => true, "member", "promote", id);
        await ready;
    }

    private static async Task AssertSameAsync(ControlPlane plane, Ctl ctl, int pods)
    {
        await plane.HasPodsAsync(pods);
        Assert.Equal(await plane.PodsAsync(""), await plane.PodsAsync("?resourceVersion=0"));
        string count = await ctl.RunAsync("get", "/registry/pods/", "--prefix", "--count-only", "--write-out=fields");
        Assert.Contains($"\"Count\" : {pods}\n", count, StringComparison.Ordinal);
    }

    private async Task WriteAuthoritiesAsync()
    {
        string configuration = Path.Combine(_folder, "kubeadm.yaml");
        await File.WriteAllTextAsync(configuration, $$"""
            apiVersion: kubeadm.k8s.io/v1beta4
            kind: ClusterConfiguration
            kubernetesVersion: {{ControlPlane.Version}}
            certificatesDir: {{_folder}}/pki
            """);
        foreach (string phase in (string[])["etcd-ca", "apiserver-etcd-client", "sa"])
        {
            await Command.OutputAsync(ControlPlane.Find("kubeadm"),
                ["init", "phase", "certs", phase,
                    .. (string[])(phase == "sa" ? [$"--cert-dir={_folder}/pki"] : ["--config", configuration])]);
        }
    }
}
