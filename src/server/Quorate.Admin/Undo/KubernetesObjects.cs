namespace Quorate.Admin.Undo;

/// <summary>Recognizes the keys of a Kubernetes API server.</summary>
internal static class KubernetesObjects
{
    public const string Warning = "These keys belong to Kubernetes. Before you write them, stop kube-controller-manager, "
        + "kube-scheduler and the operators of these objects on all hosts, and start them again afterwards. Otherwise they may "
        + "delete or replace objects that are not complete yet. The API servers can keep running.";

    /// <summary>Under another --etcd-prefix than the default, the headers of protobuf and of encrypted values tell.</summary>
    public static bool Contain(UndoStep step) => step.Key.Span.StartsWith("/registry/"u8)
        || ((step.Then ?? step.Now)!.Value.Span is var value && (value.StartsWith("k8s\0"u8) || value.StartsWith("k8s:enc:"u8)));
}
