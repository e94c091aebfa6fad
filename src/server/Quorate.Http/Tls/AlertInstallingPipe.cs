using System.IO.Pipelines;

namespace Quorate.Http.Tls;

/// <summary>
/// Wraps the connection below TLS in order to install <see cref="HandshakeAlerts"/>. That must happen after the client's hello
/// and before its certificate, and the reads from this pipe are the only moments in between at which this code runs.
/// </summary>
internal sealed class AlertInstallingPipe(IDuplexPipe connection, TlsHandshakeState attempt) : PipeReader, IDuplexPipe
{
    private readonly PipeReader _input = connection.Input;
    private bool _isInstalled;

    public PipeReader Input => this;

    public PipeWriter Output => connection.Output;

    public override ValueTask<ReadResult> ReadAsync(CancellationToken cancellationToken = default)
    {
        _isInstalled = _isInstalled || HandshakeAlerts.TryInstall(attempt.Stream);
        return _input.ReadAsync(cancellationToken);
    }

    public override bool TryRead(out ReadResult result) => _input.TryRead(out result);

    public override void AdvanceTo(SequencePosition consumed) => _input.AdvanceTo(consumed);

    public override void AdvanceTo(SequencePosition consumed, SequencePosition examined) => _input.AdvanceTo(consumed, examined);

    public override void CancelPendingRead() => _input.CancelPendingRead();

    public override void Complete(Exception? exception = null) => _input.Complete(exception);
}
